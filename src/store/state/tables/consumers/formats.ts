/** Formats of the commands that the consumer offset table takes as they are. */

import { advance, type QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import {
  field,
  flag,
  list,
  queueOffset,
  text,
  textOrNull,
  u32,
  u64,
} from '../../../../protocol/wire/record-fields.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';

/** `gone`: acknowledged before, or never delivered. `stale`: another delivery replaced this one. */
export type HandleOutcome = 'ok' | 'gone' | 'stale';

/** When the leader proposed the command. Only message traces read it. */
export function traceTimeField(number: number) {
  return field(number, optional(u64), { since: LEVEL_OF.traceTime });
}

/** The item also stands for this many messages after its own. Read such a list with `singly`. */
function followingField(number: number) {
  return field(number, optional(u32), { since: LEVEL_OF.deliveryRanges });
}

interface Range {
  readonly queueOffset: QueueOffset;
  readonly followingCount?: number | undefined;
}

/** One item for each message. */
export function singly<T extends Range>(ranges: readonly T[]): readonly T[] {
  return ranges.flatMap((range) =>
    Array.from({ length: 1 + (range.followingCount ?? 0) }, (_, at) => ({
      ...range,
      queueOffset: advance(range.queueOffset, at),
      followingCount: undefined,
    })),
  );
}

export function covers({ followingCount = 0, queueOffset }: Range, offset: number): boolean {
  return offset >= queueOffset && offset <= queueOffset + followingCount;
}

const doubts = list({
  clientId: field(1, text),
  deliveryId: field(2, text),
  invisibleUntilMs: field(3, u64),
});

const deliveries = list({
  queueOffset: field(1, queueOffset),
  /** 1 for the first delivery. */
  attempt: field(2, u32),
  /** Goes into the receipt handle. With the offset, it is unique in the group's history. */
  deliveryId: field(3, text),
  /** The delivery before this one has not used its attempt. */
  isSameAttempt: field(4, optional(flag), { since: LEVEL_OF.suspects }),
  isSuspect: field(5, optional(flag), { since: LEVEL_OF.suspects }),
  doubts: field(6, optional(doubts), { since: LEVEL_OF.suspects }),
  followingCount: followingField(7),
});

const waiting = list({
  orderKey: field(1, u32),
  firstOffset: field(2, queueOffset),
  messageCount: field(3, u64),
});

const offsets = list({ queueOffset: field(1, queueOffset) });

const queues = list({
  queueId: field(1, u32),
  /**
   * First offset that was not looked at, after this command: everything below that is not in flight and does not
   * wait counts as consumed, messages that the filter left out among it.
   */
  nextOffset: field(2, queueOffset),
  deliveries: field(3, deliveries),
  /**
   * How far the next offset moves. If it has moved meanwhile, the decision is outdated and nothing of it happens.
   * 0: omitted by a leader at feature level 1.
   */
  passedCount: field(4, u64, { since: 2 }),
  /** The new waiting range of each message group whose range changes. A count of 0 clears it. */
  waiting: field(5, waiting, { since: 2 }),
  /** New messages that are left for a member with another filter. They are in flight, and due at once. */
  left: field(6, optional(offsets), { since: LEVEL_OF.memberFilters }),
  /** Messages that were left so, and that no member wants any more. The filter has now left them out. */
  unwanted: field(7, optional(offsets), { since: LEVEL_OF.memberFilters }),
});

export const deliverFormat = commandFormat('deliver', 4, {
  group: field(1, text),
  topic: field(2, text),
  clientId: field(3, text),
  autoRenew: field(4, flag),
  attemptId: field(5, text),
  atMs: field(6, u64),
  invisibleUntilMs: field(7, u64),
  queues: field(8, queues),
  /** Boot id of the node that hands the messages to the client. Empty: the relay is not tracked. */
  relay: field(9, text, { since: LEVEL_OF.relay }),
});

export type DeliverCommand = CommandOf<typeof deliverFormat>;

export type QueueDeliveries = DeliverCommand['queues'][number];

export type Delivery = QueueDeliveries['deliveries'][number];

const handles = list({
  queueId: field(1, u32),
  queueOffset: field(2, queueOffset),
  deliveryId: field(3, text),
  followingCount: followingField(4),
});

export const acknowledgeFormat = commandFormat('acknowledge', 5, {
  group: field(1, text),
  topic: field(2, text),
  deliveries: field(3, handles),
  atMs: traceTimeField(4),
  /** The messages are dead letters: their copies are in the same entry. */
  isDead: field(5, optional(flag), { since: LEVEL_OF.account }),
  /** The topic of the one dead letter, if that holds its message group. */
  holdingLetterIn: field(20, optional(text), { since: LEVEL_OF.letterHolds }),
});

export type AcknowledgeCommand = CommandOf<typeof acknowledgeFormat>;

export type AcknowledgedDelivery = AcknowledgeCommand['deliveries'][number];

export const changeInvisibleFormat = commandFormat('changeInvisible', 6, {
  group: field(1, text),
  topic: field(2, text),
  queueId: field(3, u32),
  queueOffset: field(4, queueOffset),
  deliveryId: field(5, text),
  invisibleUntilMs: field(6, u64),
  /** Replaces the handle and ends automatic renewal. null keeps both: a renewal by the broker. */
  newDeliveryId: field(7, textOrNull),
  /** The consumer postponed the message without failing it, so the next delivery keeps the attempt number. */
  isSuspended: field(8, flag, { since: 2 }),
  atMs: traceTimeField(9),
});

export type ChangeInvisibleCommand = CommandOf<typeof changeInvisibleFormat>;
