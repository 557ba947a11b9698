/**
 * The contract of derived state: everything a client can observe, as a function of the committed
 * log. `apply` is deterministic: no clock, no chance, no local configuration; time travels in the
 * records. Delete the directory and it is rebuilt.
 *
 * Reads see every applied entry at once, also those that the database has not committed yet.
 */
import type { LogIndex, PhysicalOffset, QueueOffset, Term } from '../../base/units.ts';
import type { EntryType } from '../../raft/entry.ts';
import type { KvView } from './kv/kv-store.ts';
import type { LogStart } from './log-start.ts';
import type { StateSnapshot } from './snapshot/state-snapshot.ts';
import type { AccessView } from './tables/access/access-table.ts';
import type { AdminView } from './tables/admin/admin-view.ts';
import type { Checkpoint } from './tables/checkpoints/checkpoint-table.ts';
import type { CommandResult } from './tables/commands.ts';
import type { HandleOutcome } from './tables/consumers/commands.ts';
import type { DeliveriesView } from './tables/consumers/deliveries.ts';
import type { PullingView } from './tables/consumers/pulling-view.ts';
import type { QueueOrderView } from './tables/consumers/queue-order.ts';
import type { Columns, RowForm } from './tables/define-table.ts';
import type { HoldsView } from './tables/holds/holds-view.ts';
import type { MessageResult } from './tables/messages/apply-message.ts';
import type { IndexTerms } from './tables/messages/index-terms.ts';
import type { QuotaView } from './tables/quotas/quota-table.ts';
import type { RowTableView } from './tables/row-table.ts';

export type { LogStart };

export interface CommittedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly type: EntryType;
  /** Where the payload starts: header offset plus 64. */
  readonly payloadOffset: PhysicalOffset;
  readonly payload: Uint8Array;
}

/** What applying one record did; one per record of the entry, in order. */
export type RecordResult = MessageResult | CommandResult;
export type { HandleOutcome };

export interface TopicConfig {
  readonly topic: string;
  readonly queueCount: number;
  readonly permission: number;
  /** What it accepts, by the protocol's numbers, ascending; empty: every type, as long as nobody chose. */
  readonly messageTypes: readonly number[];
  readonly createdAtMs: number;
  /** Its messages are kept at least this long; 0 for no minimum. */
  readonly minRetentionMs: number;
  /** Those that have messages of one priority only, ascending; all others have messages without one. */
  readonly priorityQueues: readonly PriorityQueue[];
}

export interface PriorityQueue {
  readonly queueId: number;
  /** From 1 on; consumers get the highest first. */
  readonly priority: number;
}

export interface GroupConfig {
  readonly group: string;
  readonly maxAttempts: number;
  readonly fifo: boolean;
  readonly createdAtMs: number;
  readonly retry: RetryDelays | null;
  /** null: the one that has the name of the group. */
  readonly deadLetterTopic: string | null;
}

/** Pause before the second delivery, doubled before each next one up to the last; null: RocketMQ's own. */
export interface RetryDelays {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** One entry of a consume queue. */
export interface QueueUnit {
  readonly physicalOffset: PhysicalOffset;
  readonly sizeBytes: number;
  /** Java's String.hashCode of the tag, 0 without tag: a 64-bit value in RocketMQ, 32 bits used. */
  readonly tagsCode: number;
  readonly storeTimestampMs: number;
  /** Of its message group (protocol/message/message-group.ts); 0 without one. */
  readonly orderKey: number;
}

/** A message that a consumer of the group has received and not acknowledged. */
export interface InFlight {
  readonly queueOffset: QueueOffset;
  readonly deliveryId: string;
  readonly attempt: number;
  readonly invisibleUntilMs: number;
  readonly clientId: string;
  readonly autoRenew: boolean;
  readonly attemptId: string;
  readonly firstDeliveredAtMs: number;
  /** Boot id of the node by which it went to the client, until that is known to have it; then empty. */
  readonly relay: string;
  /** The next delivery does not count as another attempt. */
  readonly isSuspended: boolean;
}

/** What a group has consumed of one queue. */
export interface QueueProgress {
  /** First offset that the group has not passed. All below it are consumed, in flight or waiting. */
  readonly nextOffset: QueueOffset;
  /** Ascending by queue offset, all below nextOffset. */
  readonly inFlight: readonly InFlight[];
  /** Messages that were passed, because one of their message group is in flight. */
  readonly waitingCount: number;
  /** min(in flight, waiting, nextOffset): what RocketMQ calls the consumer offset. */
  readonly consumerOffset: QueueOffset;
}

/** What a group holds of one queue. */
export interface InFlightMessages {
  /** First offset that the group has not passed. */
  readonly nextOffset: QueueOffset;
  readonly deliveries: DeliveriesView;
  readonly order: QueueOrderView;
}

export interface QueueOfGroup {
  readonly group: string;
  readonly topic: string;
  readonly queueId: number;
}

export interface MessagePlace {
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly physicalOffset: PhysicalOffset;
}

export interface DerivedState {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  /** Of all entries applied and their results: equal on two replicas at the same index (H19). */
  digest(): string;
  /** Where the group has decided that the log begins. */
  readonly logStart: LogStart;
  /**
   * Highest store time of the messages up to the first one at or behind the offset; of all messages,
   * when none is behind it. null before any message.
   */
  storeTimeFrom(offset: PhysicalOffset): number | null;

  /** Requires `entry.index === appliedIndex + 1`. Throws InvariantError if the log is impossible. */
  apply(entry: CommittedEntry): readonly RecordResult[];
  /** Entries applied that no finished database transaction covers yet. */
  readonly unflushedEntries: number;
  /**
   * Starts to commit applied entries and the applied index in one database transaction, beside the
   * event loop. While one runs, the next starts when it ends. Throws FatalError after a failed one.
   */
  flush(): void;
  /**
   * Resolves when no commit runs, in success or not. Whoever replays many entries awaits it between
   * batches: applied entries that the database has not taken yet are kept in memory.
   */
  flushed(): Promise<void>;
  /**
   * What everything applied so far comes to, to be brought to others while applying goes on. Whoever
   * takes it closes it, before this state is closed.
   * @throws FatalError when the database cannot be written
   */
  takeSnapshot(): Promise<StateSnapshot>;
  /** The same as rows, all of them: to be compared. */
  takeView(): Promise<KvView>;
  /** Commits what is applied, then releases the database. Idempotent. */
  close(): Promise<void>;

  topic(name: string): TopicConfig | null;
  topics(): readonly TopicConfig[];
  group(name: string): GroupConfig | null;
  groups(): readonly GroupConfig[];
  topicCount(): number;
  groupCount(): number;
  /** First offset that exists, and the one the next message will get. */
  queueRange(
    topic: string,
    queueId: number,
  ): { readonly min: QueueOffset; readonly next: QueueOffset };
  /** null outside the range. */
  queueUnit(topic: string, queueId: number, at: QueueOffset): QueueUnit | null;
  /** Message groups have the first so many queues of the topic; null: none had a message yet. */
  orderedQueueCount(topic: string): number | null;
  /** The first message of a message group from the offset on; null when there is none. */
  nextInOrder(
    topic: string,
    queueId: number,
    orderKey: number,
    from: QueueOffset,
  ): QueueOffset | null;
  /** Physical offsets of messages with the key, newest first. */
  findByKey(topic: string, key: string, countMax: number): readonly PhysicalOffset[];
  /** A group that never received from the queue is at its first offset. */
  progress(group: string, topic: string, queueId: number): QueueProgress;
  /** The same without a copy, for look-ups: valid until the next entry is applied. */
  inFlightOf(group: string, topic: string, queueId: number): InFlightMessages;
  /** Where a delivery ends at this moment or before, and comes again, is renewed or given up. */
  queuesDue(atMs: number): readonly QueueOfGroup[];
  /** Topics that the group has received from. */
  topicsOf(group: string): readonly string[];
  /** The number that keys the rows of a topic; 0 if the topic does not exist, which finds no rows. */
  topicNumber(topic: string): number;
  /** Of a table that was declared by its columns: a feature reads its own without a method here. */
  rows<Key extends Columns, Value extends Columns>(
    form: RowForm<Key, Value>,
  ): RowTableView<Key, Value>;
  /** Messages of the de-duplication window that have the id, newest first. */
  placesOfId(
    topic: string,
    id: IndexTerms,
    countMax: number,
    afterOffset?: number,
  ): readonly MessagePlace[];
  /** The indices of the hashes (index-terms.ts) whose ids `placesOfId` may find. It is faster for many ids. */
  maybeKnownIds(topic: string, idHashes: readonly number[]): readonly number[];
  /** Messages from here on are in the de-duplication window; infinite when it is empty. */
  readonly dedupWindowStart: number;
  /** Messages that wait for their time, or for their producer's decision. */
  readonly holds: HoldsView;
  /** State of consumers that pull. */
  readonly pulling: PullingView;
  /** What operators have decided. */
  readonly admin: AdminView;
  /** Who may do what. */
  readonly access: AccessView;
  readonly quotas: QuotaView;
  /** What every member supports: the log takes nothing above it. From 1 on. */
  readonly featureLevel: number;
  /** What this program supports. */
  readonly featureLevelMax: number;
  /** The last ones, ascending. */
  checkpoints(): readonly Checkpoint[];
}
