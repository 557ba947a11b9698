/** Records exactly which messages a purge takes from a consumer group, and how many of them were put back since. */
import { QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import { type LostRun, mendedLoss } from '../../../../protocol/requests/account.ts';
import { field, list } from '../../../../protocol/wire/record-fields.ts';
import type { Places, Reason } from '../../tables/account/loss-table.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { ProgressKey } from '../../tables/consumers/progress-key.ts';
import type { LocalRange } from '../../tables/consumers/progress-state.ts';
import type { QueueIds } from '../../tables/messages/consume-queues.ts';
import type { QueueName } from '../../tables/messages/message-order.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { replays } from '../dead-letters/replay-table.ts';
import { defineCommand } from '../define-command.ts';

export type Bounds = Omit<Places, 'runs'>;

export function hasPlaces({ admin }: Tables, { cause }: Reason): boolean {
  return cause === 'purge' && admin.featureLevel >= LEVEL_OF.purgeUndo;
}

/** Call this while the queue still has the messages. */
export function boundsOf(
  { queues }: Tables,
  { topicNumber, queueId }: QueueName,
  { from, end }: Pick<LocalRange, 'from' | 'end'>,
): Bounds {
  const first = queues.unit(topicNumber, queueId, queues.messageFrom(topicNumber, queueId, from));
  const lastAt = queues.messageBefore(topicNumber, queueId, end);
  const last = lastAt === null ? null : queues.unit(topicNumber, queueId, lastAt);
  return {
    firstOffset: first?.physicalOffset ?? 0,
    lastOffset: last?.physicalOffset ?? 0,
    firstStoredMs: first?.storeTimestampMs ?? 0,
  };
}

/** By queue id: the bounds of the messages that the cut is about to remove. */
export function boundsOfCut(
  tables: Tables,
  { config, number: topicNumber }: Topic,
  { beforeOffset, ids }: { readonly beforeOffset: number; readonly ids?: QueueIds },
): ReadonlyMap<number, Bounds> {
  const { queues } = tables;
  const bounds = new Map<number, Bounds>();
  const endId = Math.min(ids?.to ?? config.queueCount, config.queueCount);
  for (let queueId = ids?.from ?? 0; queueId < endId; queueId++) {
    const { min: from } = queues.range(topicNumber, queueId);
    const end = queues.firstFrom(topicNumber, queueId, beforeOffset);
    if (end > from) bounds.set(queueId, boundsOf(tables, { topicNumber, queueId }, { from, end }));
  }
  return bounds;
}

/** The messages of the range that are not finished. Call this while the group still has its deliveries. */
export function unfinishedRuns(
  tables: Tables,
  key: ProgressKey,
  range: LocalRange,
): readonly LostRun[] {
  const { from, end, count } = range;
  if (count === end - from) return [runOf(from, end)];
  if (key.group === '') return unreplayedRuns(tables, key, range);
  const { deliveries, nextOffset, order } = tables.consumerOffsets.inFlight(key, QueueOffset(from));
  const runs: LostRun[] = [];
  for (const { queueOffset } of deliveries.between(QueueOffset(from), end)) {
    const first = runs.at(-1)?.end === queueOffset ? runs.pop()?.from : undefined;
    runs.push(runOf(first ?? queueOffset, queueOffset + 1));
  }
  const waiting = order
    .before(QueueOffset(end))
    .toSorted((a, b) => a.orderKey - b.orderKey)
    .map(({ firstOffset, orderKey }) => runOf(firstOffset, Math.min(nextOffset, end), orderKey));
  return [...runs, ...waiting, ...(nextOffset < end ? [runOf(nextOffset, end)] : [])];
}

/** Without a consumer group, only dead letters that were replayed are finished. */
function unreplayedRuns(tables: Tables, { topicNumber, queueId }: QueueName, range: LocalRange) {
  const queue = { topicNumber, queueId };
  const runs: LostRun[] = [];
  let { from } = range;
  for (const { queueOffset } of tables.of(replays).rows(queue, { ...queue, queueOffset: from })) {
    if (queueOffset >= range.end) break;
    if (queueOffset > from) runs.push(runOf(from, queueOffset));
    from = queueOffset + 1;
  }
  return from < range.end ? [...runs, runOf(from, range.end)] : runs;
}

function runOf(from: number, end: number, orderKey = NO_ORDER): LostRun {
  return { from, end, orderKey };
}

const lossesMendFormat = commandFormat(
  'lossesMend',
  229,
  { losses: field(1, list(mendedLoss)) },
  { since: LEVEL_OF.purgeUndo },
);

export const lossesMend = defineCommand(lossesMendFormat, {
  summary: 'records how many messages of a purge were replayed',
  apply: (tables, { losses }): { readonly kind: 'lossesMend' } => {
    for (const loss of losses) tables.losses.mend(loss);
    return { kind: 'lossesMend' };
  },
  digest: (words) => words.u32(229),
});
