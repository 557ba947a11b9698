/** Administrative requests about consumer groups. */

import { QueueOffset } from '../../../../base/units.ts';
import { withoutJumps } from '../../../../protocol/fork-offsets.ts';
import { readExt } from '../../../../protocol/remoting/ext-fields.ts';
import {
  CONSUME_STATS,
  GROUP,
  GROUP_TOPIC,
  RESET_OFFSET,
} from '../../../../protocol/remoting/requests.ts';
import {
  ask,
  BrokerError,
  type ResetOffsetRequest,
  type ResetTarget,
} from '../../../common/broker-api.ts';
import { jsonAnswer, OK } from '../answer.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { queueKeyedJson } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';
import { consumeRateOf } from './statistics.ts';

/** Returns the offsets of a group for one topic, or for all topics that it has consumed from. */
export const getConsumeStats: Handler = async ({ fields }, peer, environment) => {
  const { group: consumerGroup, topic } = readExt(CONSUME_STATS, fields);
  const topics = topic === '' ? await topicsOf(consumerGroup, peer, environment) : [topic];
  const rows = await offsetsOf(consumerGroup, topics, peer, environment);
  const consumeTps = consumeRateOf(consumerGroup, topics, environment);
  return { ...OK, body: queueKeyedJson('offsetTable', rows, { consumeTps }) };
};

/** The offsets of all groups. */
export const getBrokerConsumeStats: Handler = async (_, peer, environment) => {
  const context = within(environment, peer, LIMITS.listMs);
  const { groups: consumerGroups } = await ask(environment.gateway, { kind: 'groupList' }, context);
  const entries: string[] = [];
  let totalDiff = 0;
  const entryOf = async ({ group: consumerGroup }: { readonly group: string }) => {
    const topics = await topicsOf(consumerGroup, peer, environment);
    const rows = await offsetsOf(consumerGroup, topics, peer, environment);
    for (const [, queue] of rows) totalDiff += queue.brokerOffset - queue.consumerOffset;
    return `{${JSON.stringify(consumerGroup)}:[${queueKeyedJson('offsetTable', rows)}]}`;
  };
  for (let at = 0; at < consumerGroups.length; at += LIMITS.groupsAskedAtOnce) {
    const part = consumerGroups.slice(at, at + LIMITS.groupsAskedAtOnce);
    entries.push(...(await Promise.all(part.map(entryOf))));
  }
  return {
    ...OK,
    body: Buffer.from(`{"consumeStatsList":[${entries.join()}],"totalDiff":${totalDiff}}`),
  };
};

export const getTopicsOfGroup: Handler = async ({ fields }, peer, environment) =>
  jsonAnswer({ topicList: await topicsOf(readExt(GROUP, fields).group, peer, environment) });

export const getSubscription: Handler = async ({ fields }, _, { members }) => {
  const { group: consumerGroup, topic } = readExt(GROUP_TOPIC, fields);
  return jsonAnswer({
    group: consumerGroup,
    topic,
    subscriptionData: members.subscriptionOf(consumerGroup, topic)?.said,
  });
};

async function offsetsOf(
  consumerGroup: string,
  topics: readonly string[],
  peer: Peer,
  environment: Environment,
) {
  const { brokerName, gateway } = environment;
  const context = within(environment, peer, LIMITS.callMs);
  const parts = await Promise.all(
    topics.map(async (each) => {
      const request = { kind: 'queueProgress', topic: each, group: consumerGroup } as const;
      const { queues, home = brokerName } = await ask(gateway, request, context);
      return queues.map((queue) => {
        const { consumedStoredMs: lastTimestamp, consumerOffset, nextOffset, queueId } = queue;
        const stats = {
          // Tools show the difference as the lag, and compare only the consumer offset with a message's.
          brokerOffset: consumerOffset + withoutJumps(nextOffset - consumerOffset),
          consumerOffset,
          lastTimestamp,
          pullOffset: consumerOffset,
        };
        return [{ brokerName: home, queueId, topic: each }, stats] as const;
      });
    }),
  );
  return parts.flat();
}

async function topicsOf(
  consumerGroup: string,
  peer: Peer,
  environment: Environment,
): Promise<readonly string[]> {
  try {
    const request = { kind: 'groupDescribe', group: consumerGroup } as const;
    const context = within(environment, peer, LIMITS.callMs);
    const answer = await ask(environment.gateway, request, context);
    return [...new Set(answer.group.queues.map(({ topic }) => topic))];
  } catch (error) {
    // Tools report an empty result themselves.
    if (!(error instanceof BrokerError) || error.code !== 'groupNotFound') throw error;
    return [];
  }
}

/** Takes effect at once for members of both ports. */
export const resetOffset: Handler = async ({ fields }, peer, environment) => {
  const { group: consumerGroup, topic, ...wanted } = readExt(RESET_OFFSET, fields);
  const queueId = wanted.queueId < 0 ? null : wanted.queueId;
  const request: ResetOffsetRequest = {
    kind: 'resetOffset',
    group: consumerGroup,
    topic,
    queueId,
    dryRun: false,
    to: targetOf(wanted),
  };
  const { brokerName, gateway } = environment;
  const context = within(environment, peer, LIMITS.callMs);
  const { queues, home = brokerName } = await ask(gateway, request, context);
  const rows = queues.map(
    (each) => [{ brokerName: home, queueId: each.queueId, topic }, each.to] as const,
  );
  return { ...OK, body: queueKeyedJson('offsetTable', rows) };
};

function targetOf(wanted: {
  readonly atMs: number;
  readonly queueId: number;
  readonly queueOffset: number;
}): ResetTarget {
  const { atMs, queueId, queueOffset } = wanted;
  if (queueId >= 0 && queueOffset >= 0) {
    return { kind: 'offset', offset: QueueOffset(queueOffset) };
  }
  return atMs < 0 ? { kind: 'latest' } : { kind: 'time', atMs };
}
