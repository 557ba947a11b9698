/** The data of `mq-raft top`: samples of the leaders' counters, and the rates between two of them. */

import { SECOND_MS } from '../../base/durations.ts';
import { mapBounded } from '../../base/map-bounded.ts';
import { joinActivities } from '../../client/activity.ts';
import { clusterStatus, type GroupStatus } from '../../client/cluster-status.ts';
import { GROUPS_AT_ONCE_MAX } from '../../client/limits.ts';
import type { MqClient } from '../../client/mq-client.ts';
import type { AnswerTo } from '../../protocol/broker-api.ts';
import { BrokerError } from '../../protocol/broker-error.ts';
import type { GroupActivity } from '../../protocol/requests/activity.ts';

const REQUEST = { kind: 'activity', withTopics: true } as const;

interface BrokerGroupSample {
  readonly status: GroupStatus;
  /** A string is the reason why the sample failed. */
  readonly activity: AnswerTo<typeof REQUEST> | string;
}
export type Sample = readonly BrokerGroupSample[];

export interface TopicRates {
  readonly topic: string;
  inPerSecond: number;
  bytesInPerSecond: number;
  outPerSecond: number;
}

export interface GroupRates extends GroupActivity {
  readonly outPerSecond: number;
}

export interface Frame {
  readonly brokerGroups: readonly GroupStatus[];
  readonly problems: readonly string[];
  /** false until a leader has been sampled twice, and again after a change of leaders. */
  readonly hasRates: boolean;
  readonly topics: readonly TopicRates[];
  readonly groups: readonly GroupRates[];
}

export async function takeSample(
  client: MqClient,
  signal: AbortSignal,
  brokerGroup?: string,
): Promise<Sample> {
  const { groups: brokerGroups } = await clusterStatus(client, signal, brokerGroup);
  return mapBounded(brokerGroups, GROUPS_AT_ONCE_MAX, async (status) => {
    const leader = status.nodes.find(({ nodeId }) => nodeId === status.leader);
    if (leader === undefined)
      return { status, activity: 'no leader: nothing can be sent or received' };
    const answer = await client.askNode(leader, REQUEST, signal);
    return { status, activity: answer instanceof BrokerError ? answer.message : answer };
  });
}

export function frameOf(before: Sample, now: Sample): Frame {
  const topics = new Map<string, TopicRates>();
  const groupRates = new Map<string, number>();
  const answered = now.flatMap(({ status, activity }) => {
    if (typeof activity === 'string') return [];
    const old = before.find((each) => each.status.group === status.group)?.activity;
    // Counters and clocks of different leaders cannot be compared.
    return [
      { activity, old: typeof old === 'object' && old.term === activity.term ? old : activity },
    ];
  });
  for (const { activity, old } of answered) {
    const elapsedMs = Math.max(1, activity.monotonicMs - old.monotonicMs);
    const rate = (count: number, oldCount = 0): number =>
      (Math.max(0, count - oldCount) * SECOND_MS) / elapsedMs;
    const oldTopics = new Map(old.topics.map((each) => [each.topic, each]));
    for (const { topic, storedCount, storedBytes, deliveredCount } of activity.topics) {
      const was = oldTopics.get(topic);
      const rates = topics.get(topic) ?? {
        topic,
        inPerSecond: 0,
        bytesInPerSecond: 0,
        outPerSecond: 0,
      };
      rates.inPerSecond += rate(storedCount, was?.storedCount);
      rates.bytesInPerSecond += rate(storedBytes, was?.storedBytes);
      rates.outPerSecond += rate(deliveredCount, was?.deliveredCount);
      topics.set(topic, rates);
    }
    const oldGroups = new Map(old.groups.map((each) => [each.group, each.deliveredCount]));
    for (const { group: consumerGroup, deliveredCount } of activity.groups) {
      const was = oldGroups.get(consumerGroup);
      groupRates.set(
        consumerGroup,
        (groupRates.get(consumerGroup) ?? 0) + rate(deliveredCount, was),
      );
    }
  }
  const consumerGroups = joinActivities(answered.flatMap(({ activity }) => activity.groups));
  return {
    brokerGroups: now.map(({ status }) => status),
    problems: now.flatMap(({ status, activity }) =>
      typeof activity === 'string' ? [`${status.group || 'broker group'}: ${activity}`] : [],
    ),
    hasRates: answered.length > 0 && answered.every(({ activity, old }) => old !== activity),
    topics: [...topics.values()],
    groups: [...consumerGroups.values()].map((each) => ({
      ...each,
      outPerSecond: groupRates.get(each.group) ?? 0,
    })),
  };
}

export const SORTS = ['lag', 'age', 'rate', 'name'] as const;
export type Sort = (typeof SORTS)[number];

const GROUP_ORDER: Readonly<Record<Sort, (a: GroupRates, b: GroupRates) => number>> = {
  lag: (a, b) => b.lag - a.lag || b.outPerSecond - a.outPerSecond,
  age: (a, b) => b.lagMs - a.lagMs,
  rate: (a, b) => b.outPerSecond - a.outPerSecond,
  name: () => 0,
};

/** Topics have no lag: unless sorted by name, the busiest come first. */
export function arranged(frame: Frame, sort: Sort, matches: (name: string) => boolean): Frame {
  const load = (rates: TopicRates): number =>
    sort === 'name' ? 0 : rates.inPerSecond + rates.outPerSecond;
  return {
    ...frame,
    topics: frame.topics
      .filter(({ topic }) => matches(topic))
      .sort((a, b) => load(b) - load(a) || (a.topic < b.topic ? -1 : 1)),
    groups: frame.groups
      .filter(({ group: consumerGroup }) => matches(consumerGroup))
      .sort((a, b) => GROUP_ORDER[sort](a, b) || (a.group < b.group ? -1 : 1)),
  };
}
