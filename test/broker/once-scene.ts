/** Messages with once keys, and what a log has of them. */
import type { OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { isHeld } from '../../src/protocol/message/message-record.ts';
import { recordsOf } from '../../src/store/state/features/records.ts';
import { type Fixture, TOPIC } from './broker-fixture.ts';

export const OTHER = { body: Buffer.from('pay 6 to bob') };

export function keyed(key: string, more: Partial<OutgoingMessage> = {}): Partial<OutgoingMessage> {
  return { ...more, userProperties: { ONCE_KEY: key, ...more.userProperties } };
}

export function since(key: string, atMs: number | string): Partial<OutgoingMessage> {
  return keyed(key, { userProperties: { ONCE_SINCE: String(atMs) } });
}

/** Every message that has entered a queue of the topic. */
export function queuedAt({ replica }: Pick<Fixture, 'replica'>) {
  return replica.applied
    .flatMap(({ payload, type }) => (type === 'data' ? [...recordsOf(payload)] : []))
    .flatMap((record) => (record.kind === 'message' ? record.message : []))
    .filter((message) => message.topic === TOPIC && !isHeld(message));
}

export function keysAt(...all: readonly Pick<Fixture, 'replica'>[]): string {
  return all
    .map((each) => queuedAt(each).map(({ properties }) => properties.get('ONCE_REF')))
    .join(' | ');
}
