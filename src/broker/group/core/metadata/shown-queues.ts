/** A topic's queues as this broker group shows them, in shown offsets. A fixed topic lists only queues with a span here. */
import type { QueueOffset } from '../../../../base/units.ts';
import type { FixedPart } from '../../../../protocol/requests/fixed-queues.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';

/** @param rows with local offsets in the fields that `offsets` names */
export function shownQueues<
  Name extends string,
  Row extends { readonly queueId: number } & Readonly<Record<Name, QueueOffset>>,
>(
  { state, groupId }: { readonly state: DerivedState; readonly groupId: string },
  topic: string,
  rows: readonly Row[],
  offsets: readonly Name[],
): readonly (Row & { readonly fixed?: FixedPart })[] {
  const layout = state.layout(topic);
  const shown = (row: Row): Row => {
    const queue = state.shownQueue(topic, row.queueId);
    return { ...row, ...Object.fromEntries(offsets.map((name) => [name, queue.shown(row[name])])) };
  };
  const counted = (row: Row): Row => {
    if (!('minOffset' in row)) return shown(row);
    return { ...shown(row), messageCount: state.messageCount(topic, row.queueId) };
  };
  const hasGaps =
    state.forks.incarnation > 0 ||
    state.tables.queues.carried.queueIdsOf(state.topicNumber(topic)).length > 0;
  if (!isFixed(layout)) return hasGaps ? rows.map(counted) : rows;
  return rows.flatMap((row) => {
    const queue = layout.queues[row.queueId];
    if (queue === undefined || queue.own.length === 0) return [];
    const { min, next } = state.queueRange(topic, row.queueId);
    const fixed = {
      owner: queue.open === null ? queue.owner : groupId,
      epoch: queue.epoch,
      holders: min < next ? [groupId] : [],
      messageCount: state.messageCount(topic, row.queueId),
    };
    return [{ ...shown(row), fixed }];
  });
}
