/** The topics that a consumer group consumes. They determine its lag and what retention by size keeps for it. */

import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { readers } from '../../../../store/state/tables/consumers/reader-tables.ts';
import { subscribedTopics } from '../../../../store/state/tables/consumers/subscriber-table.ts';
import { READERS } from '../../../common/limits/pull.ts';
import { deadLetterTopicOf, groupOfRetryTopic, retryTopicOf } from '../../../common/names.ts';

/** Topics in which the group has an offset, a subscription or retries, except those that it consumes by broadcast. */
export function topicsConsumedBy(state: DerivedState, group: string): readonly string[] {
  const topics = new Set(state.topicsOf(group));
  if (state.queueRange(retryTopicOf(group), 0).next > 0) topics.add(retryTopicOf(group));
  for (const { topic, isBroadcasting } of state.rows(subscribedTopics).rows({ group })) {
    if (isBroadcasting) topics.delete(topic);
    else topics.add(topic);
  }
  return [...topics].sort();
}

/** The reverse of {@link topicsConsumedBy}, sorted. Its cost does not depend on the number of other consumer groups. */
export function groupsConsuming(state: DerivedState, topic: string): readonly string[] {
  return groupsReading(state, topic).filter(
    (group) => !state.tables.subscribers.isBroadcasting(group, topic),
  );
}

/** Like {@link groupsConsuming}, plus the groups that consume the topic by broadcast. */
export function groupsReading(state: DerivedState, topic: string): readonly string[] {
  const groups = new Set(state.groupsOf(topic));
  const owner = groupOfRetryTopic(topic);
  if (owner !== null && state.queueRange(topic, 0).next > 0) groups.add(owner);
  return [...groups].filter((group) => state.group(group) !== null).sort();
}

/** The group's retry topic, and its default dead-letter topic unless another group writes there. Omits missing topics. */
export function ownTopicsOf(state: DerivedState, group: string): readonly string[] {
  const [retries, letters] = [
    retryTopicOf(group),
    deadLetterTopicOf({ group, deadLetterTopic: null }),
  ];
  const ownCount = state.group(group)?.deadLetterTopic === letters ? 1 : 0;
  const hasLetters =
    state.topic(letters) !== null &&
    state.tables.groups.countWithDeadLetterTopic(letters) === ownCount;
  return [...(state.topic(retries) === null ? [] : [retries]), ...(hasLetters ? [letters] : [])];
}

export function topicsBroadcastTo(state: DerivedState, group: string): readonly string[] {
  const rows = [...state.rows(subscribedTopics).rows({ group })];
  return rows.filter(({ isBroadcasting }) => isBroadcasting).map(({ topic }) => topic);
}

/**
 * Whether the consumer group began to read the topic when it was fixed already, and so is not owed what a conversion left
 * behind. The two times may come from different clocks.
 */
export function beganAfterFixing(state: DerivedState, group: string, topic: string): boolean {
  const [, , fixedAtMs] = state.layout(topic)?.placement.topicId.split('.') ?? [];
  const sinceMs = state.rows(readers).get({ group, topic, clientId: '' })?.sinceMs;
  if (fixedAtMs === undefined || sinceMs === undefined) return false;
  return sinceMs - Number(fixedAtMs) > READERS.clockSkewMs;
}
