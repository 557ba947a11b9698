/**
 * Bounds what three brokers together spend on a message of 1 KiB, with TLS and access control, when clients talk to a follower.
 * These are counts, not times. A slow machine only adds to them, through heartbeats and batches that fall apart, so each is the
 * lowest of many rounds. The brokers are cold, and allocate more than compiled code does. The bounds are a third more bytes,
 * one promise and one system call above the counts of an overloaded machine. Lower them when a path gets cheaper.
 */
import { deepEqual, equal } from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { connect } from 'node:net';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { startSecuredCluster } from '../../../bench/secured-cluster.ts';
import { MESSAGE_TYPE } from '../../../src/protocol/grpc-v2/enums.ts';
import type { Status, WireMessage } from '../../../src/protocol/grpc-v2/types.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../../src/protocol/remoting/requests.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { pollRequest, rawMessage } from '../helpers/raw-calls.ts';
import {
  openClassicConnection,
  openSender,
  type SenderOptions,
} from '../helpers/secured-sender.ts';
import { BurstClient } from './burst-client.ts';
import type { Costs } from './cost-counter.ts';

const BOUNDS = {
  'classic send': { heapBytes: 28_400, bufferBytes: 12_500, promises: 3, systemCalls: 2.5 },
  'classic send in a batch of 16': {
    heapBytes: 16_200,
    bufferBytes: 15_500,
    promises: 2.9,
    systemCalls: 2.5,
  },
  'gRPC send': { heapBytes: 32_800, bufferBytes: 12_300, promises: 2.9, systemCalls: 2.5 },
  'gRPC send, each to another topic': {
    heapBytes: 40_900,
    bufferBytes: 12_600,
    promises: 2.9,
    systemCalls: 2.5,
  },
  'gRPC send with a delay': {
    heapBytes: 57_900,
    bufferBytes: 15_600,
    promises: 2.9,
    systemCalls: 2.5,
  },
  'gRPC receive and acknowledge': {
    heapBytes: 41_000,
    bufferBytes: 13_500,
    promises: 6.6,
    systemCalls: 3.1,
  },
  // One message pays for two entries and for the heartbeats meanwhile, so these bounds have more room.
  'lone gRPC receive and acknowledge': {
    heapBytes: 620_000,
    bufferBytes: 18_000,
    promises: 200,
    systemCalls: 90,
  },
  'classic pull of 32': { heapBytes: 7_900, bufferBytes: 8_500, promises: 4.8, systemCalls: 1.3 },
} satisfies Record<string, Costs>;
const MEASURES = ['heapBytes', 'bufferBytes', 'promises', 'systemCalls'] as const;

const BURST_SIZE = 32;
const BATCH_SIZE = 16;
const QUEUE_COUNT = 4;
const BURSTS_PER_ROUND = 6;
const ROUND_COUNT = 16;
const BODY = Buffer.alloc(1_024, 'm');
const DELAY_SECONDS = 3_600;
const CODE_OK = 20_000;

type Path = keyof typeof BOUNDS;
/** @returns how many messages it has carried, if not `BURST_SIZE` */
type Burst = () => Promise<number> | Promise<void>;
type Ports = { readonly grpc: string; readonly remoting: string };

const burstOf = <T>(make: (at: number) => T) =>
  Array.from({ length: BURST_SIZE }, (_, at) => make(at));

function burstsAt(owner: Owner, node: Ports, options: SenderOptions): Record<Path, Burst> {
  const classic = openSender('remoting', node.remoting, options);
  const batches = openSender('remoting', node.remoting, { ...options, batchSize: BATCH_SIZE });
  const grpc = new BurstClient(node.grpc, options);
  const puller = openClassicConnection(node.remoting, options);
  for (const client of [classic, batches, grpc, puller]) owner.after(async () => client.close());
  const { topic: name } = options;
  const succeed = async (method: string, requests: readonly object[]) => {
    const answers = await grpc.call<{ status: Status }>(method, requests);
    equal(answers.length, requests.length);
    for (const { status } of answers) equal(status.code, CODE_OK, status.message);
  };
  const sendTo = (topicAt: (at: number) => string, system: object = {}) => {
    const aMessage = (at: number) =>
      rawMessage(topicAt(at), { keys: [randomUUID()], ...system }, { body: BODY });
    return succeed(
      'sendMessage',
      burstOf((at) => ({ messages: [aMessage(at)] })),
    );
  };
  const receive = async (batchSize: number) => {
    const poll = pollRequest(name, name, { batchSize });
    const elements = await grpc.call<{ message: WireMessage | null }>('receiveMessage', [poll]);
    const acks = elements
      .flatMap(({ message }) => message?.systemProperties ?? [])
      .map((entry) => ({ group: { name }, topic: { name }, entries: [entry] }));
    equal(acks.length, batchSize);
    await succeed('ackMessage', acks);
    return batchSize;
  };
  let pullCount = 0;
  return {
    'classic send': async () => {
      for (const refusal of await Promise.all(burstOf(classic.send))) equal(refusal, null);
    },
    'classic send in a batch of 16': async () => {
      const sending = Array.from({ length: BURST_SIZE / BATCH_SIZE }, batches.send);
      for (const refusal of await Promise.all(sending)) equal(refusal, null);
    },
    'gRPC send': () => sendTo(() => name),
    'gRPC send, each to another topic': () => sendTo((at) => `${name}-${at}`),
    'gRPC send with a delay': () =>
      sendTo(() => `${name}-delayed`, {
        messageType: MESSAGE_TYPE.delay,
        deliveryTimestamp: { seconds: Math.ceil(Date.now() / 1_000) + DELAY_SECONDS, nanos: 0 },
      }),
    'gRPC receive and acknowledge': () => receive(BURST_SIZE),
    'lone gRPC receive and acknowledge': () => receive(1),
    'classic pull of 32': async () => {
      const queueOffset = BURST_SIZE * Math.floor(pullCount / QUEUE_COUNT);
      const { code, extFields, remark } = await puller.ask(REQUEST_CODE.pullMessage, {
        commitOffset: '0',
        consumerGroup: `${name}-pulled`,
        maxMsgNums: `${BURST_SIZE}`,
        queueId: `${pullCount++ % QUEUE_COUNT}`,
        queueOffset: `${queueOffset}`,
        subVersion: '0',
        subscription: '*',
        suspendTimeoutMillis: '0',
        sysFlag: `${PULL_FLAG.subscription}`,
        topic: name,
      });
      equal(code, RESPONSE_CODE.success, remark);
      equal(Number(extFields?.['nextBeginOffset']), queueOffset + BURST_SIZE);
    },
  };
}

/** @param counters the sockets of cost-counter.ts. @returns the costs of one message */
async function lowestCosts(counters: readonly string[], burst: Burst): Promise<Costs> {
  const spent = () => Promise.all(counters.map((path) => json(connect(path)) as Promise<Costs>));
  const lowest = {
    heapBytes: Infinity,
    bufferBytes: Infinity,
    promises: Infinity,
    systemCalls: Infinity,
  };
  for (let round = 0; round < ROUND_COUNT; round++) {
    let messageCount = 0;
    for (let count = 0; count < BURSTS_PER_ROUND; count++)
      messageCount += (await burst()) ?? BURST_SIZE;
    const ofBrokers = await spent();
    for (const measure of MEASURES) {
      const total = ofBrokers.reduce((sum, costs) => sum + costs[measure], 0);
      lowest[measure] = Math.min(lowest[measure], total / messageCount);
    }
  }
  return lowest;
}

test('a message costs a bounded number of bytes, promises and system calls', (t) =>
  owning(async (owner) => {
    const directory = aWorkingDirectory(owner);
    const counter = new URL('./cost-counter.js', import.meta.url);
    process.env['COSTS_DIR'] = directory;
    process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --import=${counter}`;
    const { cluster, senderOptions } = await startSecuredCluster(owner, {
      isEnforced: true,
      hasTls: true,
    });
    const leader = await cluster.leader();
    const follower = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
    const counters = cluster.nodes.map(({ nodeId }) => `${directory}/${cluster.pidOf(nodeId)}`);
    const excesses: string[] = [];
    for (const [path, burst] of Object.entries(burstsAt(owner, follower, senderOptions))) {
      const costs = await lowestCosts(counters, burst);
      for (const measure of MEASURES) {
        const bound = BOUNDS[path as Path][measure];
        const line = `${path}: ${costs[measure].toFixed(2)} ${measure}, at most ${bound}`;
        t.diagnostic(line);
        if (costs[measure] > bound || costs[measure] <= 0) excesses.push(line);
      }
    }
    deepEqual(excesses, []);
  }));
