/**
 * Metrics of topics and consumer groups, under the names that RocketMQ 5 gives them, so that its dashboards and alerts
 * work. Only the leader has them: otherwise a sum over all nodes would count each message several times.
 */

import type { Traffic, Volume } from '../../broker/common/traffic.ts';
import type { TopicLag } from '../../broker/group/messaging/query/lag-watch.ts';
import type { ReplicaStatus } from '../../replica/replica.ts';
import type { KeyRepeats } from '../../store/state/features/account/key-repeats.ts';
import { lazily, type MetricsText, type Sample } from './metrics-text.ts';

export interface TrafficSources {
  readonly traffic: Traffic;
  readonly lags: readonly TopicLag[];
  readonly openTransactionCount: number;
  readonly delayedCount: number;
  readonly topicCount: number;
  readonly consumerGroupCount: number;
  readonly pausedGroups: readonly string[];
  readonly holds: readonly {
    readonly group: string;
    readonly topic: string;
    readonly count: number;
  }[];
  /** The topics that have a period for once keys. */
  readonly keyed: readonly (KeyRepeats & { readonly topic: string })[];
  /** Wall clock. */
  readonly nowMs: number;
}

type Labels = Readonly<Record<string, string>>;

interface VolumeFamily {
  readonly what: string;
  readonly series: Iterable<{ readonly labels: Labels; readonly volume: Volume }>;
  /** The names of the family's two metrics. */
  readonly count: string;
  readonly size: string;
}

/** @param seriesMax maximum series in a family; those with the most messages, or the largest lag, come first */
export function writeTraffic(
  text: MetricsText,
  sources: TrafficSources,
  { clusterId, nodeId }: Pick<ReplicaStatus, 'clusterId' | 'nodeId'>,
  seriesMax: number,
): void {
  const node: Labels = { cluster: clusterId, node_type: 'broker', node_id: nodeId };
  writeVolumes(text, sources.traffic, node, seriesMax);
  writeLags(text, sources, node, seriesMax);
  const gauge = (name: string, help: string, value: number) =>
    text.gauge(name, help, [{ labels: node, value }]);
  gauge('rocketmq_topic_number', 'Topics.', sources.topicCount);
  gauge('rocketmq_consumer_group_number', 'Consumer groups.', sources.consumerGroupCount);
  gauge(
    'rocketmq_half_messages',
    'Messages that wait for the decision of a transaction.',
    sources.openTransactionCount,
  );
  gauge('rocketmq_timing_messages', 'Delayed messages that are not yet due.', sources.delayedCount);
  const { holds, keyed, pausedGroups } = sources;
  writeRepeats(text, keyed, seriesMax);
  text.gauge(
    'mqraft_consumer_group_paused',
    'At the leader: 1 for each paused consumer group.',
    pausedGroups
      .slice(0, seriesMax)
      .map((name) => ({ labels: { consumer_group: name }, value: 1 })),
  );
  text.gauge(
    'mqraft_message_groups_held',
    'At the leader: message groups that wait for a dead letter, counted up to 1,000.',
    holds.slice(0, seriesMax).map(({ count, group, topic }) => ({
      labels: { consumer_group: group, topic },
      value: count,
    })),
  );
  const seriesCounts = [
    holds.length,
    sources.traffic.topics().size,
    sources.lags.length,
    pausedGroups.length,
    keyed.length,
  ];
  text.gauge(
    'mqraft_metrics_series_left_out',
    'Topics and consumer groups without metrics, because there are too many; /metrics/detailed has more.',
    seriesCounts.reduce((sum, count) => sum + Math.max(0, count - seriesMax), 0),
  );
}

function writeRepeats(text: MetricsText, keyed: TrafficSources['keyed'], seriesMax: number): void {
  const seriesOf = (kind: keyof KeyRepeats) =>
    keyed
      .map((each) => ({ labels: { topic: each.topic }, value: each[kind] }))
      .sort((a, b) => b.value - a.value)
      .slice(0, seriesMax);
  text.counter(
    'mqraft_once_repeats_total',
    'At the leader: sends of a known ONCE_KEY that got the first receipt.',
    seriesOf('repeats'),
  );
  text.counter(
    'mqraft_once_conflicts_total',
    'At the leader: sends of a known ONCE_KEY that were refused because their contents differ.',
    seriesOf('conflicts'),
  );
}

function writeVolumes(text: MetricsText, traffic: Traffic, node: Labels, seriesMax: number): void {
  const byCount = (a: Volume, b: Volume) => b.messageCount - a.messageCount;
  const topics = [...traffic.topics()].sort(([, a], [, b]) => byCount(a, b)).slice(0, seriesMax);
  const stored = lazily(topics, ([topic, volume]) => ({ labels: { ...node, topic }, volume }));
  const delivered = lazily([...traffic.groups()].sort(byCount).slice(0, seriesMax), (volume) => {
    const { group, topic } = volume;
    return { labels: { ...node, topic, consumer_group: group }, volume };
  });
  const families: readonly VolumeFamily[] = [
    {
      what: 'stored',
      series: stored,
      count: 'rocketmq_messages_in_total',
      size: 'rocketmq_throughput_in_total',
    },
    {
      what: 'given to consumers',
      series: delivered,
      count: 'rocketmq_messages_out_total',
      size: 'rocketmq_throughput_out_total',
    },
  ];
  for (const { count, series, size, what } of families) {
    const counts = lazily(series, ({ labels, volume }) => ({ labels, value: volume.messageCount }));
    const sizes = lazily(series, ({ labels, volume }) => ({ labels, value: volume.sizeBytes }));
    text.counter(count, `Messages ${what}.`, counts);
    text.counter(size, `Bytes of messages ${what}.`, sizes);
  }
}

function writeLags(
  text: MetricsText,
  { lags, nowMs }: TrafficSources,
  node: Labels,
  seriesMax: number,
): void {
  const series = lags.toSorted((a, b) => b.lag - a.lag).slice(0, seriesMax);
  const samplesOf = (value: (lag: TopicLag) => number): Iterable<Sample> =>
    lazily(series, (each) => {
      const { group, topic } = each;
      return { labels: { ...node, topic, consumer_group: group }, value: value(each) };
    });
  const ageMs = ({ lag, oldestMs }: TopicLag) => (lag === 0 ? 0 : Math.max(0, nowMs - oldestMs));
  text.gauge(
    'rocketmq_consumer_lag_messages',
    'Messages that the consumer group has not consumed. An upper bound if it has a filter.',
    samplesOf(({ lag }) => lag),
  );
  text.gauge(
    'rocketmq_consumer_lag_latency',
    'Age of the oldest unconsumed message, in milliseconds. An upper bound if the group has a filter.',
    samplesOf(ageMs),
  );
  text.gauge(
    'rocketmq_consumer_inflight_messages',
    'Messages delivered but not yet acknowledged.',
    samplesOf(({ inFlightCount }) => inFlightCount),
  );
  text.gauge(
    'rocketmq_consumer_ready_messages',
    'Messages that are ready for delivery. An upper bound if the group has a filter.',
    samplesOf(({ inFlightCount, lag }) => Math.max(0, lag - inFlightCount)),
  );
}
