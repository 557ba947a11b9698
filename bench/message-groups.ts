/**
 * What messages in order cost, on one real broker. Prints two tables:
 * - what consumers pay for messages that wait for their message group: one is held, so many wait behind it, and then
 *   others come and go, one at a time
 * - what a message with a message group costs beside a normal one
 *
 * `node dist/bench/message-groups.js [--waiting 100000] [--messages 20000]`
 */
import { randomUUID } from 'node:crypto';
import { parseArgs } from 'node:util';
import { MIB } from '../src/base/sizes.ts';
import type { MqClient } from '../src/client/mq-client.ts';
import {
  BrokerError,
  type DeliveredMessage,
  type OutgoingMessage,
} from '../src/protocol/broker-api.ts';
import { clientOf } from '../test/interop/helpers/audit.ts';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { cpuSecondsOf } from './process-stats.ts';

const POLLS = 300;
const MESSAGES_PER_SEND = 500;
const BATCH_SIZE = 32;
/** In the second table; one send has messages of one group. */
const MESSAGES_PER_GROUP = 20;
const ROUNDS = 3;
const QUEUE_COUNT = 4;
const GROUP = 'ledger';
const HOUR_MS = 3_600_000;
const BODY = Buffer.alloc(100, 'x');

const { values } = parseArgs({
  options: {
    waiting: { type: 'string', default: '100000' },
    messages: { type: 'string', default: '20000' },
  },
});
const waitingCount = Number(values.waiting);
const messageCount = Number(values.messages);
if (!(waitingCount >= POLLS)) throw new Error(`--waiting: at least ${POLLS}`);
if (!(messageCount > 0)) throw new Error('--messages: above 0');

const cluster = await TestCluster.start({ nodeCount: 1, segmentSizeBytes: 64 * MIB });
const client = clientOf(cluster);
try {
  await waitFor('messages in order', () => takesMessageGroups(client));
  console.table({
    [`${POLLS} wait`]: await besideWaiting(client, POLLS),
    [`${waitingCount} wait`]: await besideWaiting(client, waitingCount),
  });
  const costs = { normal: [] as Cost[], 'with a message group': [] as Cost[] };
  // The first round is for the compiler.
  for (let round = 0; round <= ROUNDS; round++) {
    const normal = await costOf(client, () => undefined);
    const ordered = await costOf(client, (sent) => `account-${sent}`);
    if (round === 0) continue;
    costs.normal.push(normal);
    costs['with a message group'].push(ordered);
  }
  console.table(
    Object.fromEntries(
      Object.entries(costs).map(([name, each]) => [
        name,
        {
          'to send, CPU us': medianOf(each.map(({ sendMicros }) => sendMicros)).toFixed(0),
          'to consume, CPU us': medianOf(each.map(({ consumeMicros }) => consumeMicros)).toFixed(0),
        },
      ]),
    ),
  );
} finally {
  client.close();
  await cluster.close();
}

/** A new broker agrees with its group on what it can in the first seconds. */
async function takesMessageGroups(mq: MqClient): Promise<true | null> {
  try {
    await mq.send([aMessage('first', 'account')]);
    return true;
  } catch (error) {
    if (error instanceof BrokerError && error.code === 'unsupported') return null;
    throw error;
  }
}

/** Times in milliseconds. */
async function besideWaiting(mq: MqClient, count: number) {
  const topic = `waiting-${count}`;
  await mq.topicPut(topic, QUEUE_COUNT);
  for (let sent = 0; sent <= count; sent += MESSAGES_PER_SEND) {
    await send(mq, topic, Math.min(MESSAGES_PER_SEND, count + 1 - sent), 'account');
  }
  const held = await receive(mq, topic, 1);
  await mq.send([aMessage(topic)]);
  const beganAtMs = performance.now();
  const passed = await receive(mq, topic, 1);
  const passMs = performance.now() - beganAtMs;
  const others = await pollTimes(mq, topic, () => mq.send([aMessage(topic)]));
  await acknowledge(mq, topic, [...held, ...passed]);
  const next = await pollTimes(mq, topic, () => Promise.resolve());
  return {
    'first poll past them': passMs.toFixed(0),
    'poll of others, p50': quantileOf(others, 0.5).toFixed(1),
    'p99 ': quantileOf(others, 0.99).toFixed(1),
    'next of the group, p50': quantileOf(next, 0.5).toFixed(1),
    p99: quantileOf(next, 0.99).toFixed(1),
  };
}

/** Of polls whose message is there. */
async function pollTimes(mq: MqClient, topic: string, prepare: () => Promise<unknown>) {
  const times: number[] = [];
  while (times.length < POLLS) {
    await prepare();
    const beganAtMs = performance.now();
    const messages = await receive(mq, topic, 1);
    times.push(performance.now() - beganAtMs);
    await acknowledge(mq, topic, messages);
  }
  return times;
}

interface Cost {
  readonly sendMicros: number;
  readonly consumeMicros: number;
}

/** Of one message. */
async function costOf(
  mq: MqClient,
  messageGroupOf: (sentCount: number) => string | undefined,
): Promise<Cost> {
  const topic = `cost-${randomUUID()}`;
  await mq.topicPut(topic, QUEUE_COUNT);
  const cpu = () => cpuSecondsOf(cluster.pidOf('n1')) * 1e6;
  const beforeSending = cpu();
  for (let sent = 0; sent < messageCount; sent += MESSAGES_PER_GROUP) {
    await send(mq, topic, MESSAGES_PER_GROUP, messageGroupOf(sent));
  }
  const beforeConsuming = cpu();
  for (let consumed = 0; consumed < messageCount; ) {
    const messages = await receive(mq, topic, BATCH_SIZE);
    await acknowledge(mq, topic, messages);
    consumed += messages.length;
  }
  return {
    sendMicros: (beforeConsuming - beforeSending) / messageCount,
    consumeMicros: (cpu() - beforeConsuming) / messageCount,
  };
}

function send(mq: MqClient, topic: string, count: number, messageGroup?: string) {
  return mq.send(Array.from({ length: count }, () => aMessage(topic, messageGroup)));
}

function receive(mq: MqClient, topic: string, batchSize: number) {
  return mq.receive({
    group: GROUP,
    topic,
    filter: { tags: [] },
    batchSize,
    invisibleMs: HOUR_MS,
    waitMs: 30_000,
    autoRenew: false,
    clientId: 'bench',
    attemptId: '',
  });
}

function acknowledge(mq: MqClient, topic: string, messages: readonly DeliveredMessage[]) {
  return mq.ack({ group: GROUP, topic, handles: messages.map(({ handle }) => handle) });
}

function aMessage(topic: string, messageGroup?: string): OutgoingMessage {
  return {
    topic,
    messageId: randomUUID(),
    body: BODY,
    bodyEncoding: 'identity',
    tag: null,
    keys: [],
    userProperties: {},
    traceContext: null,
    bornTimestampMs: Date.now(),
    bornHost: '127.0.0.1:1',
    ...(messageGroup !== undefined && { messageGroup }),
  };
}

function medianOf(numbers: readonly number[]): number {
  return quantileOf(numbers, 0.5);
}

function quantileOf(numbers: readonly number[], share: number): number {
  return [...numbers].sort((a, b) => a - b)[Math.floor(numbers.length * share)]!; // never empty
}
