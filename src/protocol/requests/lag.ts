/** How far all consumer groups are behind, as the asked node knows it: for overviews, without a leader. */
import { onCluster, onGroup } from '../security/access.ts';
import { field, list, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, optional, orNull } from './call-fields.ts';
import { answer, defineRequest } from './define-request.ts';
import { mergeByName } from './route-by.ts';

const groupLag = {
  group: field(1, text),
  /** Messages not yet delivered or acknowledged, in all of the group's topics. */
  lag: field(2, u64),
  inFlightCount: field(3, u64),
  /** Store time of the oldest message that is not consumed; null: there is none. */
  oldestMs: field(4, orNull(u64)),
  topicCount: field(5, u32),
  /** Some of the group's topics, the one with the largest lag first. */
  topics: field(6, listOf(text)),
};

/** Lists the lag of each consumer group, sorted by name. */
export const groupLags = defineRequest('groupLags', 98, {
  since: 2,
  answeredBy: 'askedNode',
  needs: [onCluster('list')],
  fields: {},
  answer: answer('groupLags', 98, {
    groups: field(1, list(groupLag)),
    /** How long ago the lags were computed. Absent: a moment ago. */
    ageMs: field(2, optional(u64)),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({
    ...((a.ageMs ?? 0) >= (b.ageMs ?? 0) ? a : b),
    groups: mergeByName([...a.groups, ...b.groups], ({ group }) => group, mergeLags),
  }),
  isLong: true,
});

/** Samples of one group since the asked node started, for at most an hour, oldest first. */
export const lagHistory = defineRequest('lagHistory', 99, {
  since: 2,
  answeredBy: 'askedNode',
  needs: ({ group }) => [onGroup(group, 'get', 'sub')],
  fields: { group: field(1, text) },
  answer: answer('lagHistory', 99, {
    samples: field(1, list({ atMs: field(1, u64), lag: field(2, u64) })),
  }),
  routeBy: 'askedGroup',
});

function mergeLags(a: GroupLag, b: GroupLag): GroupLag {
  const oldestMs = Math.min(a.oldestMs ?? Infinity, b.oldestMs ?? Infinity);
  const topics = [...new Set([...a.topics, ...b.topics])];
  return {
    group: a.group,
    topics,
    lag: a.lag + b.lag,
    inFlightCount: a.inFlightCount + b.inFlightCount,
    oldestMs: oldestMs === Infinity ? null : oldestMs,
    // A lower bound: the topics that are not listed may overlap.
    topicCount: Math.max(a.topicCount, b.topicCount, topics.length),
  };
}

export type GroupLag = ValueOf<typeof groupLag>;
