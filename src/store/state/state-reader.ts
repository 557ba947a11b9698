/** What services read of derived state, by the names of topics and consumer groups. */

import {
  advance,
  type LocalOffset,
  type PhysicalOffset,
  QueueOffset,
  type Term,
} from '../../base/units.ts';
import type { TopicLayout } from '../../protocol/topic-layout.ts';
import { FIRST_LEVEL } from '../../protocol/wire/record-fields.ts';
import { incarnationOf } from '../../raft/incarnation.ts';
import { type KeyRepeats, keyRepeatsOf } from './features/account/key-repeats.ts';
import type { PullingView } from './features/consumers/pulling-view.ts';
import { countHolds } from './features/dead-letters/letter-holds.ts';
import { Forks } from './features/forks/forks.ts';
import { ShownQueue } from './features/forks/shown-queue.ts';
import type { HoldsView } from './features/holds/holds-view.ts';
import {
  brokerGroups,
  type ListedGroup,
  listedGroup,
  successorsOf,
} from './features/placement/broker-groups.ts';
import { Layouts } from './features/placement/layouts.ts';
import { closedGroups, placements } from './features/placement/placements.ts';
import { topicSetting } from './features/settings/settings.ts';
import { orderedTopics } from './features/topics/ordered-topics.ts';
import { binaryOf, indexedKey } from './kv/key-codec.ts';
import { NEAR_UNITS_MAX } from './limits.ts';
import type { LogStart } from './meta-row.ts';
import type { AccessView } from './tables/access/access-table.ts';
import type { AdminView } from './tables/admin/admin-view.ts';
import type { Checkpoint } from './tables/checkpoints/checkpoint-table.ts';
import type { ProgressKey } from './tables/consumers/progress-key.ts';
import type { InFlightMessages } from './tables/consumers/queue-order.ts';
import { groupsOfTopic } from './tables/consumers/topic-groups.ts';
import type { Columns, RowForm } from './tables/define-table.ts';
import type { IndexTerms } from './tables/messages/index-terms.ts';
import type { QuotaView } from './tables/quotas/quota-table.ts';
import type { RowTableView } from './tables/row-table.ts';
import type { Tables } from './tables/tables.ts';
import type {
  GroupConfig,
  GroupUse,
  HeldMessage,
  MessagePlace,
  QueueOfGroup,
  QueueProgress,
  QueueUnit,
  TopicConfig,
} from './tables/values.ts';

export abstract class StateReader {
  /** The tables are for reading only: they change when an entry is applied, and in no other way. */
  abstract readonly tables: Tables;
  /** Messages that wait for their time, or for their producer's decision. */
  abstract readonly holds: HoldsView;
  /** State of consumers that pull. */
  abstract readonly pulling: PullingView;
  abstract readonly appliedTerm: Term;
  #layouts: Layouts | null = null;
  #forks: Forks | null = null;

  /** Where the broker group has decided that the log begins. */
  get logStart(): LogStart {
    return this.tables.logStart;
  }

  /** What operators have decided. */
  get admin(): AdminView {
    return this.tables.admin;
  }

  get quotas(): QuotaView {
    return this.tables.quotas;
  }

  /** Users and their rules. */
  get access(): AccessView {
    return this.tables.access;
  }

  /** The rows of a table that was declared by its columns. A feature reads its own this way. */
  rows<Key extends Columns, Value extends Columns>(
    form: RowForm<Key, Value>,
  ): RowTableView<Key, Value> {
    return this.tables.of(form);
  }

  /** The level that every member supports, from 1. The log takes nothing above it. */
  get featureLevel(): number {
    return Math.max(FIRST_LEVEL, this.tables.admin.featureLevel);
  }

  /**
   * The highest store time up to the first message at or after the offset, or of all messages if none follows.
   * null before the first message.
   */
  storeTimeFrom(offset: PhysicalOffset): number | null {
    return this.tables.messageList.storeTimeFrom(offset);
  }

  /** An offset above those of all stored messages, and not above that of any future one. */
  get messagesEnd(): PhysicalOffset {
    const { logStart, messageList } = this.tables;
    if (messageList.first === messageList.next) return logStart.offset;
    return advance(messageList.physicalOffset(messageList.next - 1), 1);
  }

  /** The offset of the first message that was stored after this time; null if none was. */
  offsetStoredAfter(atMs: number): PhysicalOffset | null {
    const { messageList } = this.tables;
    const at = messageList.numberAfter(atMs);
    return at < messageList.next ? messageList.physicalOffset(at) : null;
  }

  topic(name: string): TopicConfig | null {
    return this.tables.topics.get(name)?.config ?? null;
  }

  /** Cheap enough for each request. null: the topic has no placement, so it is spread and open, or does not exist. */
  layout(topic: string): TopicLayout | null {
    const { tables } = this;
    if (this.#layouts?.tables !== tables) this.#layouts = new Layouts(tables);
    return this.#layouts.get(topic);
  }

  /** Which incarnation of the broker group has stored what. */
  get forks(): Forks {
    const { tables } = this;
    const incarnation = incarnationOf(this.appliedTerm);
    if (this.#forks?.tables !== tables || this.#forks.incarnation !== incarnation) {
      this.#forks = new Forks(tables, incarnation);
    }
    return this.#forks;
  }

  /** The offsets of a queue as clients see them. */
  shownQueue(topic: string, queueId: number): ShownQueue {
    const own = this.layout(topic)?.queues[queueId]?.own ?? [];
    const { next } = this.queueRange(topic, queueId);
    return new ShownQueue(own, this.forks.queue(topic, queueId), next);
  }

  /** The broker group with the number 1. */
  founder(): string | null {
    const all = [...this.tables.of(brokerGroups).rows()];
    return all.find(({ number }) => number === 1)?.brokerGroup ?? null;
  }

  listedGroup(nameOrNumber: string | number): ListedGroup | null {
    return listedGroup(this.tables, nameOrNumber);
  }

  successorsOf(brokerGroup: string): readonly string[] {
    return successorsOf(this.tables, brokerGroup);
  }

  /** Reads no spans, so it suits a pass over all topics. `home` is null for a spread topic. */
  placeAt(topic: string, brokerGroup: string): { home: string | null; isClosed: boolean } {
    const topicNumber = this.topicNumber(topic);
    const row = this.rows(placements).get({ topicNumber });
    if (row !== null && row.fixedCount > 0) return { home: row.home, isClosed: false };
    const isClosed =
      row !== null && this.rows(closedGroups).get({ topicNumber, brokerGroup }) !== null;
    return { home: null, isClosed };
  }

  topics(): readonly TopicConfig[] {
    return this.tables.topics.all().map(({ config }) => config);
  }

  group(name: string): GroupConfig | null {
    return this.tables.groups.get(name);
  }

  groupUse(name: string): GroupUse | null {
    return this.tables.groups.useOf(name);
  }

  groups(): readonly GroupConfig[] {
    return this.tables.groups.all();
  }

  /** The topics that have a period for once keys, with their totals. */
  keyedTopics(): readonly (KeyRepeats & { readonly topic: string })[] {
    const { tables } = this;
    return tables.topics
      .all()
      .filter(({ number }) => topicSetting(tables, number, 'onceMs') > 0)
      .map(({ config: { topic }, number }) => ({ topic, ...keyRepeatsOf(tables, number) }));
  }

  letterHoldCounts(): ReturnType<typeof countHolds> {
    return countHolds(this.tables);
  }

  topicCount(): number {
    return this.tables.topics.count;
  }

  groupCount(): number {
    return this.tables.groups.count;
  }

  /** The first offset that exists, and the one that the next message gets. */
  queueRange(topic: string, queueId: number) {
    return this.tables.queues.range(this.topicNumber(topic), queueId);
  }

  /** null outside the range, and where a message has expired between carried ones (tables/messages/queues.ts). */
  queueUnit(topic: string, queueId: number, at: LocalOffset): QueueUnit | null {
    return this.tables.queues.unit(this.topicNumber(topic), queueId, at);
  }

  /** The offset of the first message at or after `at`; at least `at`, and else the queue's end if there is none. */
  messageFrom(topic: string, queueId: number, at: number): LocalOffset {
    return this.tables.queues.messageFrom(this.topicNumber(topic), queueId, at);
  }

  /** The first message at or after the offset; null if there is none. */
  queueUnitFrom(topic: string, queueId: number, at: number): QueueUnit | null {
    return this.queueUnit(topic, queueId, this.messageFrom(topic, queueId, at));
  }

  /** The last message before the offset; null if there is none. */
  queueUnitBefore(topic: string, queueId: number, end: number): QueueUnit | null {
    const at = this.tables.queues.messageBefore(this.topicNumber(topic), queueId, end);
    return at === null ? null : this.queueUnit(topic, queueId, at);
  }

  /** The messages of the queue in [from, to). A difference of offsets would also count the gaps. */
  messageCount(topic: string, queueId: number, from = 0, to = Number.POSITIVE_INFINITY): number {
    const { queues } = this.tables;
    const topicNumber = this.topicNumber(topic);
    const { min, next } = queues.range(topicNumber, queueId);
    return queues.count(topicNumber, queueId, Math.max(from, min), Math.min(to, next));
  }

  /** The first message that passes, or the queue's end. All later messages must pass too. */
  firstMessage(topic: string, queueId: number, passes: (unit: QueueUnit) => boolean): LocalOffset {
    return this.tables.queues.firstWhere(this.topicNumber(topic), queueId, passes);
  }

  /** Where retention has last copied the queued message that was first written at the offset; null if it has not. */
  copyOf(physicalOffset: PhysicalOffset): PhysicalOffset | null {
    return this.tables.queues.carried.copyOf(physicalOffset);
  }

  /** Message groups use this many of the first queues. null: the topic has had no ordered message. */
  orderedQueueCount(topic: string): number | null {
    const row = this.tables.of(orderedTopics).get({ topicNumber: this.topicNumber(topic) });
    return row?.queueCount ?? null;
  }

  /** The first message of a message group at or after the offset; null if there is none. */
  nextInOrder(
    topic: string,
    queueId: number,
    orderKey: number,
    from: LocalOffset,
  ): LocalOffset | null {
    const topicNumber = this.topicNumber(topic);
    const { next } = this.tables.queues.range(topicNumber, queueId);
    // Among few message groups the next message is near, and a search of the index costs as much as all these looks.
    const far = QueueOffset(Math.min(next, from + NEAR_UNITS_MAX));
    for (let at = from; at < far; at = advance(at, 1))
      if (this.tables.queues.orderKey(topicNumber, queueId, at) === orderKey) return at;
    if (far === next) return null;
    const offsets = this.tables.order.offsets({ topicNumber, queueId }, orderKey, far, next);
    for (const queueOffset of offsets) return queueOffset;
    return null;
  }

  /** Physical offsets of the messages with the key, newest first. */
  findByKey(
    topic: string,
    key: string,
    countMax: number,
    before: PhysicalOffset | null = null,
  ): readonly PhysicalOffset[] {
    const { keys, logStart } = this.tables;
    return keys.find(
      this.topicNumber(topic),
      indexedKey(binaryOf(key)),
      countMax,
      logStart.offset,
      before,
    );
  }

  /** Like `findByKey`, for a message id. It also finds the messages that retention has carried forward. */
  findById(topic: string, messageId: string, countMax: number): readonly PhysicalOffset[] {
    const carried = this.tables.queues.carried.withId(this.topicNumber(topic), messageId);
    const found = this.findByKey(topic, messageId, countMax);
    const all = new Set([...found, ...carried.map(({ physicalOffset }) => physicalOffset)]);
    return [...all].sort((a, b) => b - a).slice(0, countMax);
  }

  /** A consumer group that never received from the queue is at its first offset. */
  progress(group: string, topic: string, queueId: number): QueueProgress {
    const topicNumber = this.topicNumber(topic);
    const { min } = this.tables.queues.range(topicNumber, queueId);
    return this.tables.consumerOffsets.progress({ group, topicNumber, queueId }, min);
  }

  /** That of `progress`, which copies all deliveries in flight. */
  consumerOffset(group: string, topic: string, queueId: number): LocalOffset {
    const { deliveries, nextOffset, order } = this.inFlightOf(group, topic, queueId);
    return QueueOffset(Math.min(nextOffset, deliveries.first ?? Infinity, order.first ?? Infinity));
  }

  /** Like `progress`, without a copy: valid until the next entry is applied. */
  inFlightOf(group: string, topic: string, queueId: number): InFlightMessages {
    const topicNumber = this.topicNumber(topic);
    const key = { group, topicNumber, queueId };
    const { min } = this.tables.queues.range(topicNumber, queueId);
    return this.tables.consumerOffsets.inFlight(key, min);
  }

  /** Queues with a delivery whose invisible time ends at or before this time. */
  queuesDue(atMs: number): readonly QueueOfGroup[] {
    return this.tables.consumerOffsets
      .queuesDue(atMs)
      .flatMap((key) => namedQueue(this.tables, key) ?? []);
  }

  /** The client's deliveries in all queues. */
  deliveriesTo(clientId: string, countMax = Infinity): readonly HeldMessage[] {
    const found: HeldMessage[] = [];
    for (const each of this.eachDeliveryTo(clientId)) if (found.push(each) >= countMax) break;
    return found;
  }

  /** Like `deliveriesTo`, for a reader that pauses (tables/consumers/client-rows.ts). */
  *eachDeliveryTo(clientId: string): Generator<HeldMessage, undefined> {
    for (const each of this.tables.consumerOffsets.deliveriesTo(clientId)) {
      const queue = namedQueue(this.tables, each);
      if (queue !== null) yield { ...queue, inFlight: each.inFlight };
    }
  }

  /** Topics that the consumer group has received from. */
  topicsOf(group: string): readonly string[] {
    const numbers = this.tables.consumerOffsets.topicNumbersOf(group);
    const topics = numbers.map((number) => this.tables.topics.byNumber(number));
    return topics.flatMap((topic) => (topic === null ? [] : [topic.config.topic])).sort();
  }

  /** Consumer groups with an offset in the topic or a subscription to it. A deleted one may have kept its offsets. */
  groupsOf(topic: string): readonly string[] {
    const known = this.tables.topics.get(topic);
    return known === null ? [] : [...groupsOfTopic(this.tables, known)];
  }

  /** Messages in the de-duplication window that have the id, newest first. */
  placesOfId(
    topic: string,
    id: IndexTerms,
    countMax: number,
    afterOffset = -1,
  ): readonly MessagePlace[] {
    return this.tables.recentIds.find(this.topicNumber(topic), id, countMax, afterOffset);
  }

  /** The indices of the hashes (index-terms.ts) whose ids `placesOfId` may find. Faster for many ids. Each has its topic. */
  maybeKnownIds(topics: readonly string[], idHashes: readonly number[]): readonly number[] {
    let number = 0;
    const numbers = topics.map((topic, at) => {
      if (at === 0 || topic !== topics[at - 1]) number = this.topicNumber(topic);
      return number;
    });
    return this.tables.recentIds.maybeKnown(numbers, idHashes);
  }

  /** Physical offset at which the de-duplication window begins; infinite when it is empty. */
  get dedupWindowStart(): number {
    return this.tables.window.startOffset;
  }

  /** The most recent checkpoints, ascending. */
  checkpoints(): readonly Checkpoint[] {
    return this.tables.checkpoints.all();
  }

  /** The number that keys the rows of a topic; 0 if the topic does not exist, which finds no rows. */
  topicNumber(topic: string): number {
    return this.tables.topics.get(topic)?.number ?? 0;
  }
}

/** null: the topic is deleted. */
function namedQueue(
  tables: Tables,
  { group, queueId, topicNumber }: ProgressKey,
): QueueOfGroup | null {
  const topic = tables.topics.byNumber(topicNumber)?.config.topic;
  return topic === undefined ? null : { group, topic, queueId };
}
