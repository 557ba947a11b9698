/** Counts and records the messages that leave a topic before a consumer group has finished them. */
import { type PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import type { LossCause } from '../../../../protocol/requests/account.ts';
import type { AccountKey, OpenAccount } from '../../tables/account/group-accounts.ts';
import { NO_QUEUE, type Reason } from '../../tables/account/loss-table.ts';
import type { ProgressKey } from '../../tables/consumers/progress-key.ts';
import type { LocalRange, Moved } from '../../tables/consumers/progress-state.ts';
import { subscribedTopics } from '../../tables/consumers/subscriber-table.ts';
import type { AdvancedQueue, QueueIds } from '../../tables/messages/consume-queues.ts';
import type { QueueName } from '../../tables/messages/message-order.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { replays } from '../dead-letters/replay-table.ts';
import type { CommandPlace } from '../define-command.ts';
import type { Needs } from '../keeping/needs.ts';
import { deadOriginals } from '../keeping/tables.ts';
import { type Bounds, boundsOf, boundsOfCut, hasPlaces, unfinishedRuns } from './purged-places.ts';
import { QueueCut } from './queue-cut.ts';

export interface Occasion extends Reason, Pick<CommandPlace, 'shownQueue'> {
  /** By queue id: where the messages were that have left their queue already. */
  readonly bounds?: ReadonlyMap<number, Bounds> | null;
}

interface Removed {
  readonly messageCount: number;
  /** Unacknowledged deliveries of those messages. */
  readonly deliveryCount: number;
}

/** The consumer group recorded for a loss in a topic that has none. No real one has an empty name. */
const NOBODY = '';

const TERM_BY_CAUSE = {
  age: 'expired',
  size: 'expired',
  topicAge: 'expired',
  disaster: 'purged',
  purge: 'purged',
  reset: 'skipped',
  start: 'skipped',
  import: 'skipped',
  groupDeleted: 'skipped',
  topicDeleted: 'purged',
  unsubscribed: 'skipped',
} as const satisfies Record<LossCause, keyof OpenAccount>;

/** Also moves the calendar to the command's time. A command that was decided before the counting began may have no time. */
export function occasionOf(
  { calendar }: Tables,
  command: { readonly atMs?: number | undefined; readonly actor?: string | undefined },
  cause: LossCause,
  { shownQueue }: CommandPlace,
): Occasion {
  const { atMs = Math.max(0, calendar.startOf(calendar.present.day)), actor = '' } = command;
  calendar.pass(atMs);
  const known = new Map<string, ReturnType<typeof shownQueue>>();
  const once: typeof shownQueue = (topic, queueId) => {
    const queue = known.get(`${queueId} ${topic}`) ?? shownQueue(topic, queueId);
    known.set(`${queueId} ${topic}`, queue);
    return queue;
  };
  return { cause, actor, atMs, shownQueue: once };
}

const CUTS_LOG: readonly LossCause[] = ['age', 'size', 'disaster'];

/** Removes the topic's messages before the offset from its queues. When the log is cut, a carried one lies at its copy. */
export function removeOldest(
  tables: Tables,
  topic: Topic,
  cut: { readonly beforeOffset: PhysicalOffset; readonly ids?: QueueIds },
  occasion: Occasion,
): Removed {
  const { from = 0, to = Number.POSITIVE_INFINITY } = cut.ids ?? {};
  const queueIds = tables.queues.carried
    .queueIdsOf(topic.number)
    .filter((id) => id >= from && id < to);
  const by = CUTS_LOG.includes(occasion.cause) ? 'copyOffset' : 'physicalOffset';
  const removals = queueIds.map((queueId) => {
    const own = new QueueCut(tables.queues, topic.number, queueId, cut.beforeOffset, by);
    return removeCut(tables, topic, own, occasion, null);
  });
  return removals.reduce(
    (sum, each) => ({
      messageCount: sum.messageCount + each.messageCount,
      deliveryCount: sum.deliveryCount + each.deliveryCount,
    }),
    removeFromDense(tables, topic, cut, occasion),
  );
}

/**
 * Counts before it removes, because afterwards the gaps of the queue are unknown.
 * @param needs null: nothing is kept. Otherwise what leaves is of no use to the topic's readers
 */
export function removeCut(
  tables: Tables,
  topic: Topic,
  cut: QueueCut,
  occasion: Occasion,
  needs: Needs | null,
): Removed {
  const { consumerOffsets, floors, groupAccounts, queues, topicAccounts } = tables;
  const [{ number: topicNumber }, { queueId, min, end }] = [topic, cut];
  const messageCount = cut.countFrom(min);
  let deliveryCount = 0;
  const isCounted = messageCount === 0 || floors.finishedBefore(topicNumber, queueId) >= end;
  const groups = isCounted ? [] : groupAccounts.groupsOf(topicNumber);
  for (const group of groups) {
    const key = { topicNumber, group, queueId };
    const { nextOffset, waitingCount } = consumerOffsets.position(key, min);
    const range = consumerOffsets.unfinished(key, min, end);
    const unreadCount = cut.countFrom(nextOffset);
    const isReader = needs?.isReader(group, topic) === true;
    const account =
      (isReader ? unreadCount : range.count) === 0 ? null : groupAccounts.rollOver(key);
    if (account === null) continue;
    if (isReader) {
      account.filteredOut += unreadCount;
      continue;
    }
    // A purge spares nothing, and records the places of deliveries, so it is counted while they exist.
    if (cut.staying.length === 0) {
      countMoved(tables, key, account, { passed: range, rewoundCount: 0 }, occasion);
      deliveryCount += consumerOffsets.dropBefore(key, end);
      continue;
    }
    const droppedCount = consumerOffsets.dropBefore(key, end, cut.staying);
    const count =
      unreadCount + droppedCount + waitingCount - consumerOffsets.position(key, min).waitingCount;
    countMoved(tables, key, account, { passed: { ...range, count }, rewoundCount: 0 }, occasion);
    deliveryCount += droppedCount;
  }
  if (!isCounted && groups.length === 0 && needs === null) {
    for (const group of unread(tables, topic)) {
      const key = { topicNumber, group, queueId };
      const range = unfinished(tables, key, min, end);
      record(tables, key, { ...range, count: Math.min(range.count, messageCount) }, occasion);
    }
  }
  topicAccounts.add(topicNumber, topicTermOf(occasion), messageCount);
  cut.remove();
  floors.follow(topicNumber, queueId, queues.range(topicNumber, queueId).min);
  forgetGaps(tables, { topicNumber, queueId }, end);
  return { messageCount, deliveryCount };
}

/** Rows before the first offset are removed gradually. Those in a gap would stay, and be counted. */
function forgetGaps(tables: Tables, queue: QueueName, end: QueueOffset): void {
  const { topicNumber, queueId } = queue;
  const { min } = tables.queues.range(topicNumber, queueId);
  function inGaps<Row extends { readonly queueOffset: number }>(rows: Iterable<Row>) {
    const found: Row[] = [];
    for (const row of rows) {
      if (row.queueOffset >= end) break;
      if (tables.queues.messageFrom(topicNumber, queueId, row.queueOffset) > row.queueOffset)
        found.push(row);
    }
    return found;
  }
  const [marks, originals] = [tables.of(replays), tables.of(deadOriginals)];
  const from = { ...queue, queueOffset: min, letterTopicNumber: 0 };
  for (const row of inGaps(marks.rows(queue, from))) marks.delete(row);
  for (const row of inGaps(originals.rows(queue, from))) originals.delete(row);
}

function topicTermOf({ cause }: Reason): 'expired' | 'purged' {
  return TERM_BY_CAUSE[cause] === 'expired' ? 'expired' : 'purged';
}

function removeFromDense(
  tables: Tables,
  topic: Topic,
  cut: { readonly beforeOffset: PhysicalOffset; readonly ids?: QueueIds },
  occasion: Occasion,
): Removed {
  const bounds = hasPlaces(tables, occasion) ? boundsOfCut(tables, topic, cut) : null;
  const queues = tables.queues.dense.advanceMin(topic.number, cut.beforeOffset, cut.ids);
  if (queues.length === 0) return { messageCount: 0, deliveryCount: 0 };
  const messageCount = queues.reduce((sum, queue) => sum + queue.messageCount, 0);
  const { floors } = tables;
  const uncounted = queues.filter(
    ({ queueId, min }) => floors.finishedBefore(topic.number, queueId) < min,
  );
  if (tables.topicAccounts.rollOver(topic.number, messageCount) !== null) {
    tables.topicAccounts.add(topic.number, topicTermOf(occasion), messageCount);
    // The order of the queues depends on when this replica started, and losses are numbered.
    const sorted = uncounted.toSorted((a, b) => a.queueId - b.queueId);
    if (sorted.length > 0) countRemoved(tables, topic, sorted, { ...occasion, bounds });
  }
  const deliveryCount =
    uncounted.length === 0 ? 0 : tables.consumerOffsets.advanceMin(topic.number, uncounted);
  for (const { queueId, min } of queues) floors.follow(topic.number, queueId, min);
  return { messageCount, deliveryCount };
}

/** Call this before the topic is deleted. */
export function closeTopicAccounts(tables: Tables, topic: Topic, occasion: Occasion): void {
  const { number: topicNumber } = topic;
  if (tables.topicAccounts.get(topicNumber) === null) return;
  tables.holds.settle();
  const { delayed, undecided } = tables.topicAccounts.measure(topicNumber);
  const queueIds = queuesWithBacklog(tables, topicNumber);
  if (queueIds.length > 0) {
    const groups = tables.groupAccounts.groupsOf(topicNumber);
    for (const group of groups.length > 0 ? groups : unread(tables, topic)) {
      recordBacklog(tables, { topicNumber, group }, queueIds, occasion);
    }
  }
  recordHeld(tables, topic, delayed + undecided, occasion);
  tables.groupAccounts.drop(topicNumber);
  tables.topicAccounts.drop(topicNumber);
}

/**
 * What {@link closeTopicAccounts} would record for a topic that no consumer group reads; 0 for any other.
 * @param ends by queue id: only the messages before these count
 */
export function unreadCountOf(
  tables: Tables,
  topic: Topic,
  ends: readonly QueueOffset[] = [],
): number {
  const { number: topicNumber } = topic;
  const isRead =
    tables.groupAccounts.groupsOf(topicNumber, '', 1).length > 0 ||
    unread(tables, topic).length === 0;
  return (isRead ? [] : queuesWithBacklog(tables, topicNumber)).reduce((sum, queueId) => {
    const { min, next } = tables.queues.range(topicNumber, queueId);
    const end = ends[queueId] ?? next;
    return sum + unfinished(tables, { topicNumber, group: NOBODY, queueId }, min, end).count;
  }, 0);
}

/** Call this before the group is deleted. It keeps its account in the topics where its offsets are `kept`. */
export function closeGroupAccounts(
  tables: Tables,
  { group, kept }: { readonly group: string; readonly kept: ReadonlySet<number> },
  occasion: Occasion,
): void {
  if (tables.calendar.present.period === 0) return;
  const withOffset = new Set(tables.consumerOffsets.topicNumbersOf(group));
  const subscribed = [...tables.of(subscribedTopics).rows({ group })].flatMap(
    ({ topic }) => tables.topics.get(topic)?.number ?? [],
  );
  for (const topicNumber of new Set([...withOffset, ...subscribed])) {
    // Rows of a deleted topic may or may not be purged by now.
    if (kept.has(topicNumber) || tables.topics.byNumber(topicNumber) === null) continue;
    closeGroupAccount(tables, { topicNumber, group }, occasion);
  }
}

export function closeGroupAccount(tables: Tables, key: AccountKey, occasion: Occasion): void {
  if (tables.groupAccounts.get(key) === null) return;
  recordBacklog(tables, key, queuesWithBacklog(tables, key.topicNumber), occasion);
  tables.groupAccounts.close(key);
}

/** @param occasion null: a pulling member has consumed what the group passed */
export function countMoved(
  tables: Tables,
  key: ProgressKey,
  account: OpenAccount,
  { passed, rewoundCount }: Moved,
  occasion: Occasion | null,
): void {
  // A delivery that races with a move can leave a wrong count in a waiting row. The next move corrects it.
  const count = Math.max(0, passed.count) + Math.max(0, -rewoundCount);
  account.rewound += Math.max(0, rewoundCount) + Math.max(0, -passed.count);
  if (occasion === null) {
    account.acknowledged += count;
    account.byOffset += count;
    return;
  }
  account[TERM_BY_CAUSE[occasion.cause]] += count;
  if (occasion.cause === 'start') account.atStart += count;
  record(tables, key, passed, occasion);
}

export function recordHeld(
  tables: Tables,
  { config: { topic } }: Topic,
  messageCount: number,
  occasion: Occasion,
): void {
  if (messageCount === 0 || tables.calendar.present.period === 0) return;
  const place = { topic, group: NOBODY, queueId: NO_QUEUE, fromOffset: 0, toOffset: 0 };
  tables.losses.add({ ...place, messageCount }, occasion);
}

/** Runs when the queues have lost the messages but the groups still have their deliveries. */
function countRemoved(
  tables: Tables,
  topic: Topic,
  queues: readonly AdvancedQueue[],
  occasion: Occasion,
): void {
  const { number: topicNumber } = topic;
  const gone = new Map(queues.map(({ queueId, messageCount }) => [queueId, messageCount]));
  const groups = tables.groupAccounts.groupsOf(topicNumber);
  for (const group of groups.length > 0 ? groups : unread(tables, topic)) {
    for (const { queueId, min, messageCount } of queues) {
      const key = { topicNumber, group, queueId };
      const range = unfinished(tables, key, QueueOffset(min - messageCount), min);
      if (range.count === 0) continue;
      const account = group === NOBODY ? null : tables.groupAccounts.rollOver(key, gone);
      if (account === null) record(tables, key, range, occasion);
      else countMoved(tables, key, account, { passed: range, rewoundCount: 0 }, occasion);
    }
  }
}

/** Who loses messages in a topic without accounts. Broadcasting members keep their own offsets, so their loss is unknown. */
function unread(tables: Tables, { config }: Topic): readonly string[] {
  return tables.subscribers.groupsOf(config.topic).length === 0 ? [NOBODY] : [];
}

/** The queues in which a group can have unfinished messages. */
function queuesWithBacklog({ floors, queues, topics }: Tables, topicNumber: number): number[] {
  const length = topics.byNumber(topicNumber)?.config.queueCount ?? 0;
  return Array.from({ length }, (_, queueId) => queueId).filter((queueId) => {
    const { min, next } = queues.range(topicNumber, queueId);
    return Math.max(min, floors.finishedBefore(topicNumber, queueId)) < next;
  });
}

function recordBacklog(
  tables: Tables,
  { topicNumber, group }: AccountKey,
  queueIds: readonly number[],
  occasion: Occasion,
): void {
  for (const queueId of queueIds) {
    const key = { topicNumber, group, queueId };
    const { min, next } = tables.queues.range(topicNumber, queueId);
    record(tables, key, unfinished(tables, key, min, next), occasion);
  }
}

/** Without a consumer group, only dead letters that were replayed count as finished. */
function unfinished(tables: Tables, key: ProgressKey, min: QueueOffset, end: QueueOffset) {
  if (key.group !== NOBODY) return tables.consumerOffsets.unfinished(key, min, end);
  const queue = { topicNumber: key.topicNumber, queueId: key.queueId };
  let count = tables.queues.count(key.topicNumber, key.queueId, min, end);
  for (const { queueOffset } of tables.of(replays).rows(queue, { ...queue, queueOffset: min })) {
    if (queueOffset >= end) break;
    count--;
  }
  return { from: min, end, count };
}

/** Offsets are translated now, because a span is forgotten with its last message. */
function record(tables: Tables, key: ProgressKey, range: LocalRange, occasion: Occasion): void {
  const { topicNumber, group, queueId } = key;
  const topic = tables.topics.byNumber(topicNumber)?.config.topic;
  if (range.count <= 0 || topic === undefined) return;
  if (tables.subscribers.isBroadcasting(group, topic)) return;
  const queue = occasion.shownQueue(topic, queueId);
  const [fromOffset, toOffset] = [queue.shown(range.from), queue.shown(range.end - 1) + 1];
  const places = hasPlaces(tables, occasion)
    ? {
        ...(occasion.bounds?.get(queueId) ?? boundsOf(tables, key, range)),
        runs: unfinishedRuns(tables, key, range),
      }
    : null;
  tables.losses.add(
    { topic, group, queueId, fromOffset, toOffset, messageCount: range.count },
    occasion,
    places,
  );
}
