/** Rates and times as `rocketmq-exporter`, the dashboard and `mqadmin statsAll` ask for them. */

import { SECOND_MS } from '../../../../base/durations.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { readExt } from '../../../../protocol/remoting/ext-fields.ts';
import { GROUP_TOPIC, STATISTIC } from '../../../../protocol/remoting/requests.ts';
import { ask } from '../../../common/broker-api.ts';
import { quoted } from '../../../common/names.ts';
import type { Flow, Period } from '../../../common/recent-traffic.ts';
import { jsonAnswer, Refusal } from '../answer.ts';
import { type Environment, type Handler, within } from '../environment.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

/** The store time that RocketMQ reports for a missing message. */
const NO_TIME = -1;

type Unit = 'messageCount' | 'sizeBytes';
type Statistic = readonly [
  kind: Flow['kind'],
  unit: Unit,
  key: 'cluster' | 'topic' | 'topic@group',
];

/** Statistics by RocketMQ's names. */
const STATISTICS = new Map<string, Statistic>([
  ['BROKER_PUT_NUMS', ['stored', 'messageCount', 'cluster']],
  ['BROKER_GET_NUMS', ['delivered', 'messageCount', 'cluster']],
  ['TOPIC_PUT_NUMS', ['stored', 'messageCount', 'topic']],
  ['TOPIC_PUT_SIZE', ['stored', 'sizeBytes', 'topic']],
  ['GROUP_GET_NUMS', ['delivered', 'messageCount', 'topic@group']],
  ['GROUP_GET_SIZE', ['delivered', 'sizeBytes', 'topic@group']],
  ['SNDBCK_PUT_NUMS', ['sentBack', 'messageCount', 'topic@group']],
]);

/** The request is never forwarded: tools ask the master and the relay, and add the answers. */
export const viewStatistic: Handler = async ({ fields }, _, environment) => {
  const { key, name } = readExt(STATISTIC, fields);
  const statistic = STATISTICS.get(name);
  const flow = statistic === undefined ? null : flowOf(statistic, key, environment);
  if (statistic === undefined || flow === null) {
    // Tools read this code as "no such statistic", and continue.
    throw new Refusal(
      CODE.systemError,
      `There is no statistic "${quoted(name)}" of "${quoted(key)}". These are kept: ${[...STATISTICS.keys()].join(', ')}.`,
    );
  }
  const of = (period: Period) => figuresOf(flow, statistic[1], period, environment);
  return jsonAnswer({ statsMinute: of('minute'), statsHour: of('hour'), statsDay: of('day') });
};

/** Messages a second that the group got from the topics in the last minute. */
export function consumeRateOf(
  consumerGroup: string,
  topics: readonly string[],
  environment: Environment,
): number {
  const rateOf = (topic: string): number =>
    figuresOf(
      { kind: 'delivered', group: consumerGroup, topic },
      'messageCount',
      'minute',
      environment,
    ).tps;
  return topics.reduce((sum, topic) => sum + rateOf(topic), 0);
}

function flowOf([kind, , form]: Statistic, key: string, { clusterName }: Environment): Flow | null {
  if (form === 'cluster') return key === clusterName ? { kind } : null;
  if (form === 'topic') return { kind, topic: key };
  const [topic = '', consumerGroup] = key.split('@');
  return consumerGroup === undefined ? null : { kind, topic, group: consumerGroup };
}

function figuresOf(flow: Flow, unit: Unit, period: Period, { clock, counters }: Environment) {
  const volume = counters.traffic.recent.volumeOf(flow, period, clock.monotonicMs());
  const sum = volume[unit];
  const avgpt = sum === 0 ? 0 : sum / volume.messageCount;
  return { sum, tps: (sum * SECOND_MS) / volume.lengthMs, avgpt };
}

/** Reports for each queue when its first and last messages were stored, and how far behind the group is. */
export const getConsumeTimeSpans: Handler = async ({ fields }, peer, environment) => {
  const { brokerName, clock, gateway } = environment;
  const { group: consumerGroup, topic } = readExt(GROUP_TOPIC, fields);
  const request = { kind: 'queueProgress', topic, group: consumerGroup } as const;
  const { queues, home = brokerName } = await ask(
    gateway,
    request,
    within(environment, peer, LIMITS.callMs),
  );
  const nowMs = clock.wallMs();
  const consumeTimeSpanSet = queues.map((queue) => {
    const { firstStoredMs = NO_TIME, queueId, waitingStoredMs = nowMs } = queue;
    return {
      messageQueue: { brokerName: home, queueId, topic },
      minTimeStamp: firstStoredMs,
      maxTimeStamp: queue.lastStoredMs || NO_TIME,
      consumeTimeStamp: queue.consumedStoredMs || firstStoredMs,
      delayTime: Math.max(0, Math.round(nowMs - waitingStoredMs)),
    };
  });
  return jsonAnswer({ consumeTimeSpanSet });
};
