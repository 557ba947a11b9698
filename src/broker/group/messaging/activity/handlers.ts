/** Answers the requests behind `group describe`, `group list`, `top`, `support-bundle` and the page's clients and rates. */

import type { Clock } from '../../../../io/clock.ts';
import type {
  DiagnosticFile,
  QueueHead,
  TopicActivity,
} from '../../../../protocol/requests/activity.ts';
import { hasFilter } from '../../../../store/state/features/consumers/member-filters.ts';
import { checkGroupName } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import type { Traffic } from '../../../common/traffic.ts';
import type { GroupContext } from '../../core/context.ts';
import { decided, type Handlers, read } from '../../core/leader/handlers.ts';
import { shownOffsetOf } from '../../core/messages/shown-message.ts';
import { topicsConsumedBy } from '../../core/metadata/group-topics.ts';
import type { LagWatch } from '../query/lag-watch.ts';
import { listClients } from './list-clients.ts';
import { mergeMembers, type Poller, withSharedIds } from './merge-members.ts';
import { askAllNodes } from './node-consumers.ts';

const SECONDS_PER_MINUTE = 60;

/** What only the broker knows about consumers and about this node. */
export interface ActivitySources {
  readonly lags: LagWatch;
  readonly pollers: () => Iterable<Poller>;
  readonly diagnostics: () => Promise<readonly DiagnosticFile[]>;
}

export function activityHandlers(
  context: GroupContext,
  sources: ActivitySources,
): Handlers<'groupDetails' | 'activity' | 'diagnostics' | 'clientList' | 'topicRates'> {
  return {
    groupDetails: read(({ group }) => detailsOf(context, sources, group)),
    activity: read(async ({ withTopics }) => ({
      kind: 'activity',
      groups: await groupActivities(context, sources),
      topics: withTopics ? topicActivities(context.counters.traffic) : [],
      term: context.replica.status().term,
      monotonicMs: Math.round(context.clock.monotonicMs()),
    })),
    clientList: decided((request) => listClients(context, sources.pollers(), request)),
    topicRates: read(() => ({ kind: 'topicRates', topics: topicRatesOf(context) })),
    diagnostics: decided(async () => ({ kind: 'diagnostics', files: await sources.diagnostics() })),
  };
}

async function detailsOf(context: GroupContext, sources: ActivitySources, group: string) {
  checkGroupName(group);
  const { clock, state } = context;
  const { answers, silentNodes } = await askAllNodes(context, group);
  const heads: QueueHead[] = [];
  const inFlightCounts = new Map<string, number>();
  await forEachInSlices(clock, topicsConsumedBy(state, group), (topic) => {
    const queueCount = state.topic(topic)?.queueCount ?? 0;
    for (let queueId = 0; queueId < queueCount; queueId++) {
      const { consumerOffset, inFlight } = state.progress(group, topic, queueId);
      for (const { clientId } of inFlight) addTo(inFlightCounts, clientId, 1);
      const queueOffset = state.messageFrom(topic, queueId, consumerOffset);
      const unit = state.queueUnit(topic, queueId, queueOffset);
      if (unit === null) continue;
      const { attempt = 0, clientId = '' } =
        inFlight.find((each) => each.queueOffset === queueOffset) ?? {};
      heads.push({
        topic,
        queueId,
        queueOffset: shownOffsetOf(state, { topic, queueId, queueOffset }),
        ageMs: ageOf(clock, unit.storeTimestampMs),
        attempt,
        clientId,
      });
    }
  });
  const sessions = answers.flatMap(({ consumers }) => consumers);
  const pollers = [...sources.pollers()].filter((poller) => poller.group === group);
  const members = withSharedIds(mergeMembers({ sessions, pollers, inFlightCounts }), answers);
  return { kind: 'groupDetails', members, heads, silentNodes } as const;
}

async function groupActivities(context: GroupContext, sources: ActivitySources) {
  const [{ answers }, cached] = await Promise.all([
    askAllNodes(context, null),
    sources.lags.groups(),
  ]);
  const { state } = context.replica;
  // A consumer group that is newer than the cached lags can already have members and traffic.
  const byGroup = new Map(cached.map((each) => [each.group, each]));
  const lags = state
    .groups()
    .map(({ group }) => byGroup.get(group) ?? { group, lag: 0, inFlightCount: 0, oldestMs: null });
  const members = new Map(lags.map(({ group }) => [group, new Set<string>()]));
  for (const { group, clientIds } of answers.flatMap(({ groups }) => groups)) {
    for (const clientId of clientIds) members.get(group)?.add(clientId);
  }
  for (const { group, clientId } of sources.pollers()) members.get(group)?.add(clientId);
  const { traffic } = context.counters;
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
    lagMs: oldestMs === null ? 0 : ageOf(context.clock, oldestMs),
    memberCount: members.get(group)?.size ?? 0,
    deliveredCount: delivered.get(group) ?? 0,
    ...(lag > 0 && hasFilter(state.tables, group) && { isFiltered: true }),
    ...(state.group(group)?.isPaused && { isPaused: true }),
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

function topicRatesOf({ clock, counters: { traffic } }: GroupContext) {
  const nowMs = clock.monotonicMs();
  return [...traffic.topics().keys()].flatMap((topic) => {
    const storedPerMinute = Math.round(traffic.rateOf(topic, nowMs) * SECONDS_PER_MINUTE);
    return storedPerMinute === 0 ? [] : { topic, storedPerMinute };
  });
}

function ageOf(clock: Clock, storedAtMs: number): number {
  return Math.max(0, Math.round(clock.wallMs() - storedAtMs));
}

function addTo(counts: Map<string, number>, key: string, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count);
}
