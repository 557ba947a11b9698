/**
 * A message that has to enter a fixed queue of another broker group waits as an outbound hold until that group has it.
 * The receiver records how far it has come in the same entry as the messages, so each arrives once.
 */

import { assert } from '../../../../base/assert.ts';
import type { Owner } from '../../../../protocol/broker-error.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { HOLD_KIND, type Hold } from '../../tables/holds/hold-table.ts';
import { defineCommand } from '../define-command.ts';
import type { HeldResult } from './commands.ts';

/** The outcome of an outbound hold. Stored in the log, so it must never change. */
export const PASSED_ON = 'passed on';
/** From level 5 the outcome also names the cluster id of the stream. */
const PASSED_BY = `${PASSED_ON} by `;
/** This prefix distinguishes the name of a broker group from every outcome. */
const TO = 'to ';

const holdOutboundFormat = commandFormat(
  'holdOutbound',
  190,
  {
    topic: field(1, text),
    queueId: field(2, u32),
    brokerGroup: field(3, text),
    epoch: field(4, u32),
    /** Size of the message record that follows. */
    sizeBytes: field(5, u32),
  },
  { since: LEVEL_OF.placement },
);

export const holdOutbound = defineCommand(holdOutboundFormat, {
  summary: 'holds the following message until it is passed to the owner of its fixed queue',
  apply: (tables, { topic: name, queueId, brokerGroup, epoch, sizeBytes }, { end }): HeldResult => {
    const topic = tables.topics.get(name);
    assert(topic !== null, 'a held message has a topic', () => ({ topic: name, end }));
    // Using the queue id as the due time makes the hold due at once, and orders the holds by queue, then by age.
    const address = { dueMs: queueId, rounds: epoch, outcome: TO + brokerGroup };
    const place = { holdId: end, physicalOffset: end, sizeBytes };
    tables.holds.add(topic.number, { ...place, holdKind: HOLD_KIND.outbound, ...address });
    return { kind: 'held', holdId: end };
  },
  digest: (words, { holdId }) => {
    words.u32(190);
    words.u64(holdId);
  },
});

export interface Addressee extends Owner {
  readonly queueId: number;
}

export function addresseeOf({ dueMs, rounds, outcome }: Hold): Addressee {
  return { queueId: dueMs, epoch: rounds, brokerGroup: outcome.slice(TO.length) };
}

export function passedOnBy(clusterId: string): string {
  return PASSED_BY + clusterId;
}

export function isPassedOn(outcome: string | null | undefined): boolean {
  return outcome?.startsWith(PASSED_ON) === true;
}

/** @returns the cluster id under which the hold was passed on; null if its outcome does not say */
export function passerOf({ outcome }: Hold): string | null {
  return outcome.startsWith(PASSED_BY) ? outcome.slice(PASSED_BY.length) : null;
}

export const inboundProgress = defineTable({
  prefix: '9',
  name: 'inbound progress',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column, stream: textColumn },
  valueColumns: { lastHoldId: u64Column },
});

const inboundAdvanceFormat = commandFormat(
  'inboundAdvance',
  191,
  {
    topic: field(1, text),
    queueId: field(2, u32),
    stream: field(3, text),
    lastHoldId: field(4, u64),
  },
  { since: LEVEL_OF.placement },
);

export interface InboundAdvancedResult {
  readonly kind: 'inboundAdvanced';
}

export const inboundAdvance = defineCommand(inboundAdvanceFormat, {
  summary: 'records that the preceding messages came from outbound holds of another broker group',
  apply: (tables, { topic, queueId, stream, lastHoldId }): InboundAdvancedResult => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber !== undefined) {
      tables.of(inboundProgress).put({ topicNumber, queueId, stream, lastHoldId });
    }
    return { kind: 'inboundAdvanced' };
  },
  digest: (words) => words.u32(191),
});
