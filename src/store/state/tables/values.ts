/** The plain values that the tables take and return. */

import type {
  LocalOffset,
  LogIndex,
  PhysicalOffset,
  QueueOffset,
  Term,
} from '../../../base/units.ts';
import type { RetryDelays } from '../../../protocol/group-policy.ts';
import type { Quota } from '../../../protocol/quota.ts';
import type { EntryType } from '../../../raft/entry.ts';

export interface CommittedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly type: EntryType;
  /** Where the payload starts: header offset plus 64. */
  readonly payloadOffset: PhysicalOffset;
  readonly payload: Uint8Array;
}

export interface TopicConfig {
  readonly topic: string;
  readonly queueCount: number;
  readonly permission: number;
  /** Accepted message types, by the protocol's numbers, ascending. Empty: every type. */
  readonly messageTypes: readonly number[];
  readonly createdAtMs: number;
  /** The topic's messages are kept at least this long; 0 for no minimum. */
  readonly minRetentionMs: number;
  /** Queues reserved for one priority each, ascending. The other queues hold messages without a priority. */
  readonly priorityQueues: readonly PriorityQueue[];
}

export interface PriorityQueue {
  readonly queueId: number;
  /** Priorities start at 1; consumers get the highest first. */
  readonly priority: number;
}

export interface GroupConfig {
  readonly group: string;
  readonly maxAttempts: number;
  readonly fifo: boolean;
  readonly createdAtMs: number;
  readonly retry: RetryDelays | null;
  /** null: the default, named after the consumer group. */
  readonly deadLetterTopic: string | null;
  /** The group's consumers get no messages. Absent unless true. */
  readonly isPaused?: true;
  /** The group's lite consumers get all lite topics. Absent unless true. */
  readonly isWildcard?: true;
  /** A dead letter holds its message group. */
  readonly holdsOrder?: true;
}

/** The record of a consumer group that nobody is known to have configured. */
export interface GroupUse {
  /** Time of a recent use, of the group's creation, or of the start of tracking. The leader renews it rarely. */
  readonly markedAtMs: number;
  /** false: the group is older than the tracking, so its origin is unknown. */
  readonly isAutomatic: boolean;
}

/** One entry of a consume queue. */
export interface QueueUnit {
  readonly physicalOffset: PhysicalOffset;
  readonly sizeBytes: number;
  /** Java's String.hashCode of the tag, 0 without tag: a 64-bit value in RocketMQ, 32 bits used. */
  readonly tagsCode: number;
  readonly storeTimestampMs: number;
  /** Hash of its message group (protocol/message/message-group.ts); 0 without one. */
  readonly orderKey: number;
}

/** A message that a consumer of the group has received and not acknowledged. */
export interface InFlight {
  readonly queueOffset: LocalOffset;
  readonly deliveryId: string;
  readonly attempt: number;
  readonly invisibleUntilMs: number;
  readonly clientId: string;
  readonly autoRenew: boolean;
  readonly attemptId: string;
  readonly firstDeliveredAtMs: number;
  /** Boot id of the node that relays the message to the client. Empty once the client is known to have it. */
  readonly relay: string;
  /** The next delivery does not count as another attempt. */
  readonly isSuspended: boolean;
  /** The consumer of an earlier delivery vanished with the message. Absent unless true. */
  readonly isSuspect?: true;
  /** Absent unless there are some. */
  readonly doubts?: readonly Doubt[];
}

/** An earlier delivery that was counted as an attempt before its client had proved to be alive. */
export type Doubt = Pick<InFlight, 'clientId' | 'deliveryId' | 'invisibleUntilMs'>;

/** What a group has consumed of one queue. */
export interface QueueProgress {
  /** First offset that the group has not passed. All below it are consumed, in flight or waiting. */
  readonly nextOffset: LocalOffset;
  /** Ascending by queue offset, all below nextOffset. */
  readonly inFlight: readonly InFlight[];
  /** Messages that were passed, because one of their message group is in flight. */
  readonly waitingCount: number;
  /** min(in flight, waiting, nextOffset): what RocketMQ calls the consumer offset. */
  readonly consumerOffset: LocalOffset;
}

export interface QueueOfGroup {
  readonly group: string;
  readonly topic: string;
  readonly queueId: number;
}

export interface HeldMessage extends QueueOfGroup {
  readonly inFlight: InFlight;
}

export interface MessagePlace {
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly physicalOffset: PhysicalOffset;
}

/** Something that an entry has created, changed or deleted. */
export type Change =
  | { readonly kind: 'topic' | 'group' | 'user'; readonly name: string }
  | { readonly kind: 'quota'; readonly quota: Quota }
  /** The consumer group may need messages of the topic that it did not need before. */
  | { readonly kind: 'rewind'; readonly group: string; readonly topic: string }
  | { readonly kind: 'admin' | 'setting' };
/** @param changes null: the whole state was replaced */
export type StateWatcher = (changes: readonly Change[] | null) => void;
