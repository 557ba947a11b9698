/** Bundles as a port passes them on, and what the logs have of their parts. */
import type { OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { isHeld } from '../../src/protocol/message/message-record.ts';
import { isBundleTopic } from '../../src/protocol/reserved-topics.ts';
import { recordsOf } from '../../src/store/state/features/records.ts';
import { type Fixture, outgoing } from './broker-fixture.ts';

export interface Line {
  readonly topic: string;
  readonly [member: string]: unknown;
}

export const PAYMENT: readonly Line[] = [
  { topic: 'debits', body: 'd', messageGroup: 'ann' },
  { topic: 'credits', body: 'c', messageGroup: 'bob' },
  { topic: 'audit', body: 'a' },
];
export const LEDGER = '%BUNDLE%ledger';

export function bodyOf(lines: readonly object[]): Buffer {
  return Buffer.from(lines.map((line) => JSON.stringify(line)).join('\n'));
}

export function bundle(lines: readonly Line[], more: Partial<OutgoingMessage> = {}) {
  const messages = [outgoing({ topic: '%BUNDLE%', body: bodyOf(lines), ...more })];
  const topics = lines.map(({ topic }) => topic);
  return { kind: 'sendBundle', messages, topics, clientId: 'p1' } as const;
}

/** The bodies that have entered the queues of other topics: by entry, with ` | ` between the logs. */
export function partsAt(...all: readonly Pick<Fixture, 'replica'>[]): string {
  const bodiesIn = (payload: Uint8Array) =>
    [...recordsOf(payload)]
      .flatMap((record) => (record.kind === 'message' ? record.message : []))
      .filter((message) => !isHeld(message) && !isBundleTopic(message.topic))
      .map(({ body }) => Buffer.from(body).toString())
      .join('');
  return all
    .map(({ replica }) =>
      replica.applied
        .flatMap(({ payload, type }) => (type === 'data' && bodiesIn(payload)) || [])
        .join(' '),
    )
    .join(' | ');
}
