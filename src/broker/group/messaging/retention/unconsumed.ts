/**
 * Retention by size keeps a message until at least one consumer group, and every consumer group of its topic, has
 * consumed it, and an export to RocketMQ has copied it. Topics that keep what is unconsumed have their own rule
 * (keeping/needs.ts), under which a small remainder is carried forward.
 */
import type { QueueOffset } from '../../../../base/units.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { firstUnreplayed } from '../../../../store/state/features/dead-letters/first-unreplayed.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { firstUnexported, isExporting } from '../../core/metadata/export-backlog.ts';
import { topicsBroadcastTo, topicsConsumedBy } from '../../core/metadata/group-topics.ts';

/** For each queue and consumer group, the physical offset of the oldest such message; infinite where there is none. */
export function* unconsumedOffsets(state: DerivedState): Generator<number> {
  const topics = state.topics();
  const needs = new Needs(state.tables);
  const withGroup = new Set<string>();
  for (const { group } of state.groups()) {
    for (const topic of topicsBroadcastTo(state, group)) withGroup.add(topic);
    for (const topic of topicsConsumedBy(state, group)) {
      withGroup.add(topic);
      yield* unconsumedOffsetsOf(state, needs, group, topic);
    }
    // Yield for a group without topics too, so that the caller can pause.
    yield Number.POSITIVE_INFINITY;
  }
  for (const { topic } of isExporting(state) ? topics : [])
    yield* offsetsIn(state, topic, (queueId) => firstUnexported(state, topic, queueId));
  for (const { topic } of topics) {
    if (withGroup.has(topic) || needs.keeps(topic)) continue;
    yield* offsetsIn(state, topic, (queueId) =>
      firstUnreplayed(state.tables, state.topicNumber(topic), queueId),
    );
  }
}

export function* unconsumedOffsetsOf(
  state: DerivedState,
  needs: Needs,
  group: string,
  topic: string,
): Generator<number> {
  if (state.pulling.isBroadcasting(group, topic) === true || needs.keeps(topic)) return;
  yield* offsetsIn(state, topic, (queueId) => state.consumerOffset(group, topic, queueId));
}

/** For each queue of the topic, the physical offset of the chosen message; infinite where there is none. */
export function* offsetsIn(
  state: DerivedState,
  topic: string,
  choose: (queueId: number) => QueueOffset,
): Generator<number> {
  const queueCount = state.topic(topic)?.queueCount ?? 0;
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const { min, next } = state.queueRange(topic, queueId);
    const unit = min === next ? null : state.queueUnitFrom(topic, queueId, choose(queueId));
    yield unit?.physicalOffset ?? Number.POSITIVE_INFINITY;
  }
}
