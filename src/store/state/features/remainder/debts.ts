/**
 * Each message that a queue still owes before an offset, by the rules of needs.ts. The leader carries these forward, and
 * `apply` checks by the same list that no other one was needed.
 */
import { createHash } from 'node:crypto';
import { advance, type QueueOffset } from '../../../../base/units.ts';
import type { QueueName } from '../../tables/messages/message-order.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import {
  EVERY_MESSAGE,
  type RecordedFilter,
  recordedFilters,
} from '../consumers/member-filters.ts';
import { replays } from '../dead-letters/replay-table.ts';
import type { Needs } from '../keeping/needs.ts';
import { deadOriginals } from '../keeping/tables.ts';

/** The group is owed what any of the filters accepts, from the offset on. */
export interface Unread {
  readonly group: string;
  readonly from: QueueOffset;
  readonly filters: readonly RecordedFilter[];
}

export interface Debts {
  readonly unread: readonly Unread[];
  /** Ascending runs of offsets. They keep no cursor of the database open, so the caller may pause between two offsets. */
  readonly others: readonly Iterable<QueueOffset>[];
}

export function debtsOf(
  tables: Tables,
  needs: Needs,
  topic: Topic,
  queueId: number,
  end: QueueOffset,
): Debts {
  const queue = { topicNumber: topic.number, queueId };
  const { min } = tables.queues.range(topic.number, queueId);
  const unread: Unread[] = [];
  const others: Iterable<QueueOffset>[] = [originalsOf(tables, needs, queue, end)];
  for (const group of needs.readersOf(topic)) {
    if (group === null) {
      others.push(unreplayed(tables, queue, needs.firstOf(null, topic.number, queueId), end));
      continue;
    }
    if (!needs.isReader(group, topic)) {
      // The log has no filters of broadcasting members.
      const from = needs.firstOf(group, topic.number, queueId);
      if (from < end) unread.push({ group, from, filters: [EVERY_MESSAGE] });
      continue;
    }
    const key = { ...queue, group };
    const { nextOffset, inFlightCount, waitingCount } = tables.consumerOffsets.position(key, min);
    if (nextOffset < end)
      unread.push({
        group,
        from: nextOffset,
        filters: recordedFilters(tables, group, topic.number),
      });
    if (inFlightCount + waitingCount === 0) continue;
    const { deliveries, order } = tables.consumerOffsets.inFlight(key, min);
    others.push(deliveries.between(min, end).map(({ queueOffset }) => queueOffset));
    const passedEnd = nextOffset < end ? nextOffset : end;
    for (const { orderKey, firstOffset } of order.before(end))
      others.push(inOrder(tables, queue, orderKey, firstOffset, passedEnd));
  }
  return { unread, others };
}

/** LOG. Tells whether the filters of a group have changed between the leader's search and `apply`. */
export function digestOf(filters: readonly RecordedFilter[]): string {
  const expressions = filters.map(({ filter }) => JSON.stringify(filter)).sort();
  return createHash('sha256').update(expressions.join()).digest('base64');
}

/** The offsets of the queue's messages in [from, end). */
export function* messagesBetween(
  { queues }: Tables,
  { topicNumber, queueId }: QueueName,
  from: number,
  end: number,
): Generator<QueueOffset> {
  const next = (at: number) => queues.messageFrom(topicNumber, queueId, at);
  for (let at = next(from); at < end; at = next(at + 1)) yield at;
}

function* unreplayed(tables: Tables, queue: QueueName, from: QueueOffset, end: QueueOffset) {
  for (const queueOffset of messagesBetween(tables, queue, from, end))
    if (tables.of(replays).get({ ...queue, queueOffset }) === null) yield queueOffset;
}

function* inOrder(
  { order }: Tables,
  queue: QueueName,
  orderKey: number,
  from: QueueOffset,
  end: QueueOffset,
): Generator<QueueOffset> {
  let [at] = order.offsets(queue, orderKey, from, end);
  for (; at !== undefined; [at] = order.offsets(queue, orderKey, advance(at, 1), end)) yield at;
}

/** The originals of unread dead letters, which a replay gives to their group again. */
function* originalsOf(
  tables: Tables,
  needs: Needs,
  queue: QueueName,
  end: QueueOffset,
): Generator<QueueOffset> {
  const { topicNumber, queueId } = queue;
  const rowFrom = (queueOffset: number, letterTopicNumber: number) => {
    const [row] = tables
      .of(deadOriginals)
      .rows(queue, { ...queue, queueOffset, letterTopicNumber });
    return row;
  };
  let row = rowFrom(tables.queues.range(topicNumber, queueId).min, 0);
  while (row !== undefined && row.queueOffset < end) {
    const at = tables.queues.messageFrom(topicNumber, queueId, row.queueOffset);
    if (at === row.queueOffset && needs.isUnread(row.letterTopicNumber, row.letterOffset)) yield at;
    row = rowFrom(row.queueOffset, row.letterTopicNumber + 1);
  }
}
