/**
 * Retention by size keeps a message until at least one consumer group, and every consumer group of its topic, has
 * consumed it.
 */
import { advance, type QueueOffset } from '../../../base/units.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { replays } from '../../../store/state/features/dead-letters/replay-table.ts';
import { DEAD_LETTERS } from '../../common/limits.ts';
import { topicsBroadcastTo, topicsConsumedBy } from '../metadata/group-topics.ts';

/** @returns the physical offset of the oldest such message; infinite when there is none */
export function firstUnconsumedOffset(state: DerivedState): number {
  let first = Number.POSITIVE_INFINITY;
  const keep = (topic: string, from: (queueId: number) => QueueOffset): void => {
    const queueCount = state.topic(topic)?.queueCount ?? 0;
    for (let queueId = 0; queueId < queueCount; queueId++) {
      const unit = state.queueUnit(topic, queueId, from(queueId));
      first = Math.min(first, unit?.physicalOffset ?? first);
    }
  };
  const withoutGroup = new Set(state.topics().map(({ topic }) => topic));
  for (const { group } of state.groups()) {
    for (const topic of topicsBroadcastTo(state, group)) withoutGroup.delete(topic);
    for (const topic of topicsConsumedBy(state, group)) {
      withoutGroup.delete(topic);
      keep(topic, (queueId) => state.progress(group, topic, queueId).consumerOffset);
    }
  }
  for (const topic of withoutGroup) keep(topic, (id) => firstNotReplayed(state, topic, id));
  return first;
}

/** A dead letter counts as consumed once it is replayed. In any other topic this is the first message. */
function firstNotReplayed(state: DerivedState, topic: string, queueId: number): QueueOffset {
  const { min, next } = state.queueRange(topic, queueId);
  if (min === next) return min;
  const queue = { topicNumber: state.topicNumber(topic), queueId };
  let at = min;
  for (const { queueOffset } of state.rows(replays).rows(queue, { ...queue, queueOffset: min })) {
    if (queueOffset !== at || at - min === DEAD_LETTERS.countedReplaysMax) break;
    at = advance(at, 1);
  }
  return at;
}
