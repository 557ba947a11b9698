/** What the members of a broadcasting group are owed. */
import type { QueueOffset } from '../../../../base/units.ts';
import { broadcastOffsets, readers } from '../../tables/consumers/reader-tables.ts';
import type { QueueName } from '../../tables/messages/message-order.ts';
import type { Tables } from '../../tables/tables.ts';

export interface Broadcaster {
  readonly group: string;
  readonly clientId: string;
  readonly sinceMs: number;
}

/** The broadcasting members, running or not. */
export function broadcastersOf(tables: Tables, group: string, topic: string) {
  return [...tables.of(readers).rows({ group, topic })].filter(({ clientId }) => clientId !== '');
}

/** LOG. The start of a member may be from the clock of another broker group. */
const CLOCK_SKEW_MS = 2_000;

/** The first offset that any of the members is owed; the queue's end if there is none. Without a row, a member is owed all since it began. */
export function firstOwedTo(
  tables: Tables,
  members: readonly Broadcaster[],
  { topicNumber, queueId }: QueueName,
): QueueOffset {
  let first: number = tables.queues.range(topicNumber, queueId).next;
  let fromMs = Number.POSITIVE_INFINITY;
  for (const { clientId, group, sinceMs } of members) {
    const row = tables.of(broadcastOffsets).get({ topicNumber, group, clientId, queueId });
    if (row === null) fromMs = Math.min(fromMs, sinceMs - CLOCK_SKEW_MS);
    else first = Math.min(first, row.queueOffset);
  }
  if (fromMs < Number.POSITIVE_INFINITY) {
    const since = tables.queues.firstWhere(
      topicNumber,
      queueId,
      (unit) => unit.storeTimestampMs >= fromMs,
    );
    first = Math.min(first, since);
  }
  return tables.queues.messageFrom(topicNumber, queueId, first);
}
