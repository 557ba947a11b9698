/** One broker in memory behind its gRPC port and its classic port. */

import type { TestContext } from 'node:test';
import { QuotaGate } from '../../src/broker/front/quota-gate.ts';
import { REQUEST_CODE as REQUEST } from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import { setUp } from '../grpc/set-up.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassic } from './classic-client.ts';

export async function openBothPorts(
  t: TestContext,
  options: Parameters<typeof openClassic>[1] = {},
) {
  const classic = await openClassic(t, options);
  const { access, clock, gateway } = classic;
  await classic.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const grpc = await setUp(t, {
    access,
    gateway,
    quotas: new QuotaGate(classic.connectionMeters, clock),
  });
  return { ...classic, grpc };
}

export function classicSend(
  client: ClassicClient,
  properties: Readonly<Record<string, string>> = {},
) {
  const i = Object.entries(properties)
    .map(([name, value]) => `${name}\x01${value}\x02`)
    .join('');
  const fields = { a: 'producers', b: TOPIC, c: 'TBW102', d: 4, e: 0, f: 0, g: 1, i };
  return client.ask(REQUEST.sendMessageV2, fields, 'hello');
}

export function classicPull(client: ClassicClient, topic = TOPIC, consumerGroup = GROUP) {
  return client.ask(REQUEST.pullMessage, {
    consumerGroup,
    topic,
    queueId: 0,
    queueOffset: 0,
    maxMsgNums: 32,
    commitOffset: 0,
    sysFlag: PULL_FLAG.subscription,
    subscription: '*',
    subVersion: 0,
    suspendTimeoutMillis: 0,
  });
}
