/** Answers the requests behind `group describe`, `group list`, `top` and `support-bundle`. */

import { QueueOffset } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type {
  DiagnosticFile,
  QueueHead,
  TopicActivity,
} from '../../../protocol/requests/activity.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import { checkGroupName } from '../../common/names.ts';
import { forEachInSlices } from '../../common/slices.ts';
import type { Traffic } from '../../common/traffic.ts';
import type { ConnectedConsumers } from '../../front/sessions/connected-consumers.ts';
import { decided, type Handlers, read } from '../leader/handlers.ts';
import { topicsConsumedBy } from '../metadata/group-topics.ts';
import type { LagWatch } from '../query/lag-watch.ts';
import type { GroupNodes } from '../transactions/group-nodes.ts';
import { mergeMembers, type Poller } from './merge-members.ts';

export interface ActivityOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly counters: BrokerCounters;
  readonly lags: LagWatch;
  readonly nodes: GroupNodes;
  readonly consumers: ConnectedConsumers;
  readonly pollers: () => Iterable<Poller>;
  readonly diagnostics: () => Promise<readonly DiagnosticFile[]>;
}

export function activityHandlers(
  options: ActivityOptions,
): Handlers<'nodeConsumers' | 'groupDetails' | 'activity' | 'diagnostics'> {
  return {
    nodeConsumers: decided(({ group }) => localConsumers(options, group)),
    groupDetails: read(({ group }) => detailsOf(options, group)),
    activity: read(async ({ withTopics }) => ({
      kind: 'activity',
      groups: await groupActivities(options),
      topics: withTopics ? topicActivities(options.counters.traffic) : [],
      term: options.replica.status().term,
      monotonicMs: Math.round(options.clock.monotonicMs()),
    })),
    diagnostics: decided(async () => ({ kind: 'diagnostics', files: await options.diagnostics() })),
  };
}

function localConsumers({ consumers }: ActivityOptions, group: string | null) {
  return {
    kind: 'nodeConsumers',
    consumers: group === null ? [] : consumers.describe(group),
    groups: group === null ? consumers.memberships() : [],
  } as const;
}

async function askAllNodes(options: ActivityOptions, group: string | null) {
  const others = options.nodes.others();
  const request = { kind: 'nodeConsumers', group } as const;
  const answers = await Promise.all(others.map((nodeId) => options.nodes.ask(nodeId, request)));
  return {
    answers: [...answers.filter((answer) => answer !== null), localConsumers(options, group)],
    silentNodes: others.filter((_, i) => answers[i] === null),
  };
}

async function detailsOf(options: ActivityOptions, group: string) {
  checkGroupName(group);
  const {
    clock,
    replica: { state },
  } = options;
  const { answers, silentNodes } = await askAllNodes(options, group);
  const heads: QueueHead[] = [];
  const inFlightCounts = new Map<string, number>();
  await forEachInSlices(clock, topicsConsumedBy(state, group), (topic) => {
    const queueCount = state.topic(topic)?.queueCount ?? 0;
    for (let queueId = 0; queueId < queueCount; queueId++) {
      const { consumerOffset, inFlight } = state.progress(group, topic, queueId);
      for (const { clientId } of inFlight) addTo(inFlightCounts, clientId, 1);
      const { min } = state.queueRange(topic, queueId);
      const queueOffset = QueueOffset(Math.max(consumerOffset, min));
      const unit = state.queueUnit(topic, queueId, queueOffset);
      if (unit === null) continue;
      const { attempt = 0, clientId = '' } =
        inFlight.find((each) => each.queueOffset === queueOffset) ?? {};
      heads.push({
        topic,
        queueId,
        queueOffset,
        ageMs: ageOf(clock, unit.storeTimestampMs),
        attempt,
        clientId,
      });
    }
  });
  const sessions = answers.flatMap(({ consumers }) => consumers);
  const pollers = [...options.pollers()].filter((poller) => poller.group === group);
  const members = mergeMembers({ sessions, pollers, inFlightCounts });
  return { kind: 'groupDetails', members, heads, silentNodes } as const;
}

async function groupActivities(options: ActivityOptions) {
  const [{ answers }, cached] = await Promise.all([
    askAllNodes(options, null),
    options.lags.groups(),
  ]);
  const { state } = options.replica;
  // A group that is newer than the cached lags has members and traffic all the same.
  const byGroup = new Map(cached.map((each) => [each.group, each]));
  const lags = state
    .groups()
    .map(({ group }) => byGroup.get(group) ?? { group, lag: 0, inFlightCount: 0, oldestMs: null });
  const members = new Map(lags.map(({ group }) => [group, new Set<string>()]));
  for (const { group, clientIds } of answers.flatMap(({ groups }) => groups)) {
    for (const clientId of clientIds) members.get(group)?.add(clientId);
  }
  for (const { group, clientId } of options.pollers()) members.get(group)?.add(clientId);
  const { traffic } = options.counters;
  traffic.keepOnly(
    (topic) => state.topic(topic) !== null,
    (group) => state.group(group) !== null,
  );
  const delivered = new Map<string, number>();
  for (const { group, messageCount } of traffic.groups()) addTo(delivered, group, messageCount);
  return lags.map(({ group, lag, inFlightCount, oldestMs }) => ({
    group,
    lag,
    inFlightCount,
    lagMs: oldestMs === null ? 0 : ageOf(options.clock, oldestMs),
    memberCount: members.get(group)?.size ?? 0,
    deliveredCount: delivered.get(group) ?? 0,
  }));
}

function topicActivities(traffic: Traffic): readonly TopicActivity[] {
  const delivered = new Map<string, number>();
  for (const { topic, messageCount } of traffic.groups()) addTo(delivered, topic, messageCount);
  const stored = traffic.topics();
  return [...new Set([...stored.keys(), ...delivered.keys()])].map((topic) => ({
    topic,
    storedCount: stored.get(topic)?.messageCount ?? 0,
    storedBytes: stored.get(topic)?.sizeBytes ?? 0,
    deliveredCount: delivered.get(topic) ?? 0,
  }));
}

function ageOf(clock: Clock, storedAtMs: number): number {
  return Math.max(0, Math.round(clock.wallMs() - storedAtMs));
}

function addTo(counts: Map<string, number>, key: string, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count);
}
