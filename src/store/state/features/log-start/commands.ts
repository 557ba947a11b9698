/** Retention is a decision of the group: the log begins later on all replicas alike. */
import type { PhysicalOffset } from '../../../../base/units.ts';
import type { LossCause } from '../../../../protocol/requests/account.ts';
import {
  field,
  logIndex,
  physicalOffset,
  text,
  u64,
} from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { Tables } from '../../tables/tables.ts';
import { occasionOf, removeOldest } from '../account/unconsumed-removals.ts';
import { defineCommand } from '../define-command.ts';
import { isAnyKeptBefore } from '../keeping/needs.ts';
import { noteKeysLeaving } from '../messages/once-times.ts';

const advanceLogStartFormat = commandFormat('advanceLogStart', 8, {
  /** Offset of the header of the first retained entry: the start of a segment's entries. */
  physicalOffset: field(1, physicalOffset),
  firstIndex: field(2, logIndex),
  /** `age`, `size`, or `loss` in a disaster recovery. */
  reason: field(3, text),
  /** Store time of the first retained message; 0 if none. */
  storeTimestampMs: field(4, u64),
  atMs: field(5, u64),
});

export interface LogStartAdvancedResult {
  readonly kind: 'logStartAdvanced';
  /**
   * False if the new start is not after the old one, or lies beyond the command itself. Also false if a held message
   * (which must be carried forward first) or an unconsumed message of a topic that keeps those would be lost.
   */
  readonly advanced: boolean;
  /** Messages that are gone from the queues of topics. */
  readonly messageCount: number;
  /** Deliveries of such messages that were not acknowledged. */
  readonly deliveryCount: number;
}

/**
 * Everything before the new start becomes invisible at once. A command that comes too late, because
 * another one has moved the start further, does nothing.
 */
export const advanceLogStart = defineCommand(advanceLogStartFormat, {
  summary: 'moves the log start to this entry and discards everything before it',
  apply: (tables, command, place): LogStartAdvancedResult => {
    const { physicalOffset: offset, firstIndex: index } = command;
    const isForward = offset > tables.logStart.offset && index > tables.logStart.index;
    const isThere = index <= place.index && offset <= place.offset;
    const cause = causeOf(command.reason);
    const isNeeded = () => holdsBefore(tables, offset) || isAnyKeptBefore(tables, offset, cause);
    if (!isForward || !isThere || isNeeded()) {
      return { kind: 'logStartAdvanced', advanced: false, messageCount: 0, deliveryCount: 0 };
    }
    tables.logStart = { index, offset };
    let messageCount = 0;
    let deliveryCount = 0;
    const occasion = occasionOf(tables, command, cause, place);
    for (const topic of tables.topics.all()) {
      const removed = removeOldest(tables, topic, { beforeOffset: offset }, occasion);
      messageCount += removed.messageCount;
      deliveryCount += removed.deliveryCount;
    }
    noteKeysLeaving(tables, offset);
    tables.messageList.advanceFirst(offset);
    tables.keys.forgetRepeats(offset);
    tables.topics.forgetDeleted(offset);
    return { kind: 'logStartAdvanced', advanced: true, messageCount, deliveryCount };
  },
  digest: (words, { advanced, messageCount, deliveryCount }) => {
    words.u32(advanced ? 13 : 12);
    words.u64(messageCount);
    words.u64(deliveryCount);
  },
});

function causeOf(reason: string): LossCause {
  if (reason === 'loss') return 'disaster';
  return reason === 'size' ? 'size' : 'age';
}

function holdsBefore({ holds, topics }: Tables, offset: PhysicalOffset): boolean {
  return holds
    .topicNumbers()
    .some(
      (number) => topics.byNumber(number) !== null && holds.before(number, offset, 1).length > 0,
    );
}
