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
import type { Status, WireMessage } from '../../../src/protocol/grpc-v2/types.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { pollRequest, rawMessage } from '../helpers/raw-calls.ts';
import { openSender, type SenderOptions } from '../helpers/secured-sender.ts';
import { BurstClient } from './burst-client.ts';
import type { Costs } from './cost-counter.ts';

const BOUNDS = {
  'classic send': { heapBytes: 33_000, bufferBytes: 12_500, promises: 4.8, systemCalls: 2.5 },
  'classic send in a batch of 16': {
    heapBytes: 20_500,
    bufferBytes: 16_400,
    promises: 4.1,
    systemCalls: 2.5,
  },
  'gRPC send': { heapBytes: 35_000, bufferBytes: 14_500, promises: 4.8, systemCalls: 2.5 },
  'gRPC receive and acknowledge': {
    heapBytes: 41_000,
    bufferBytes: 13_500,
    promises: 6.6,
    systemCalls: 3.1,
  },
} satisfies Record<string, Costs>;
const MEASURES = ['heapBytes', 'bufferBytes', 'promises', 'systemCalls'] as const;

const BURST_SIZE = 32;
const BATCH_SIZE = 16;
const BURSTS_PER_ROUND = 6;
const ROUND_COUNT = 16;
const BODY = Buffer.alloc(1_024, 'm');
const CODE_OK = 20_000;

type Path = keyof typeof BOUNDS;
type Ports = { readonly grpc: string; readonly remoting: string };

const burstOf = <T>(make: () => T) => Array.from({ length: BURST_SIZE }, make);

function burstsAt(
  owner: Owner,
  node: Ports,
  options: SenderOptions,
): Record<Path, () => Promise<void>> {
  const classic = openSender('remoting', node.remoting, options);
  const batches = openSender('remoting', node.remoting, { ...options, batchSize: BATCH_SIZE });
  const grpc = new BurstClient(node.grpc, options);
  for (const client of [classic, batches, grpc]) owner.after(async () => client.close());
  const { topic: name } = options;
  const succeed = async (method: string, requests: readonly object[]) => {
    const answers = await grpc.call<{ status: Status }>(method, requests);
    equal(answers.length, BURST_SIZE);
    for (const { status } of answers) equal(status.code, CODE_OK, status.message);
  };
  const aSend = () => ({ messages: [rawMessage(name, { keys: [randomUUID()] }, { body: BODY })] });
  return {
    'classic send': async () => {
      for (const refusal of await Promise.all(burstOf(classic.send))) equal(refusal, null);
    },
    'classic send in a batch of 16': async () => {
      const sending = Array.from({ length: BURST_SIZE / BATCH_SIZE }, batches.send);
      for (const refusal of await Promise.all(sending)) equal(refusal, null);
    },
    'gRPC send': () => succeed('sendMessage', burstOf(aSend)),
    'gRPC receive and acknowledge': async () => {
      const poll = pollRequest(name, name, { batchSize: BURST_SIZE });
      const elements = await grpc.call<{ message: WireMessage | null }>('receiveMessage', [poll]);
      const acks = elements
        .flatMap(({ message }) => message?.systemProperties ?? [])
        .map((entry) => ({ group: { name }, topic: { name }, entries: [entry] }));
      await succeed('ackMessage', acks);
    },
  };
}

/** @param counters the sockets of cost-counter.ts. @returns the costs of one message */
async function lowestCosts(
  counters: readonly string[],
  burst: () => Promise<void>,
): Promise<Costs> {
  const spent = () => Promise.all(counters.map((path) => json(connect(path)) as Promise<Costs>));
  const lowest = {
    heapBytes: Infinity,
    bufferBytes: Infinity,
    promises: Infinity,
    systemCalls: Infinity,
  };
  for (let round = 0; round < ROUND_COUNT; round++) {
    for (let count = 0; count < BURSTS_PER_ROUND; count++) await burst();
    const ofBrokers = await spent();
    for (const measure of MEASURES) {
      const total = ofBrokers.reduce((sum, costs) => sum + costs[measure], 0);
      lowest[measure] = Math.min(lowest[measure], total / BURSTS_PER_ROUND / BURST_SIZE);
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
