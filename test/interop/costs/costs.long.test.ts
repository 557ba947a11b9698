/**
 * Bounds what three warm brokers together spend on a message of 1 KiB, with TLS and access control, when clients talk to a follower.
 * These are counts, not times. A slow machine only adds to them, through heartbeats and batches that fall apart, so each is the
 * lowest of several rounds. The bounds leave room above the counts of an overloaded machine on Node.js 24, which are higher
 * than on 20. Lower them when a path gets cheaper.
 *
 * To study a path: COSTS_PATHS is a pattern for the paths to run, COSTS_AT=leader moves the clients, and COSTS_SITES=N lists
 * the N functions that allocate most, instead of checking bounds.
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
  type Sender,
  type SenderOptions,
} from '../helpers/secured-sender.ts';
import { BurstClient } from './burst-client.ts';
import type { Spent } from './cost-counter.ts';

/** In the order of `MEASURES`. */
const BOUNDS = {
  'classic send in a batch of 16': [7_100, 19_700, 1.9, 1.8],
  'gRPC send in a batch of 128': [8_300, 17_700, 1.6, 1.8],
  'classic send': [28_000, 16_300, 3.1, 2.5],
  'gRPC send': [28_000, 15_800, 2.9, 2.5],
  'gRPC send, each to another topic': [38_000, 15_500, 2.9, 2.5],
  'gRPC send with a delay': [50_000, 18_200, 2.9, 2.5],
  'gRPC receive and acknowledge in batches': [7_900, 8_100, 2.6, 1.5],
  'gRPC receive and acknowledge': [24_000, 6_000, 5.9, 2.8],
  // One message pays for two entries and for the heartbeats meanwhile, so these bounds have more room.
  'lone gRPC receive and acknowledge': [750_000, 65_000, 200, 95],
  'classic pull of 32': [7_300, 7_300, 4.7, 1.3],
} as const;
const MEASURES = ['heapBytes', 'bufferBytes', 'promises', 'systemCalls'] as const;

const BURST_SIZE = 32;
/** Clients that batch have as many messages in flight as those of the benchmarks. */
const BATCHED_BURST_SIZE = 256;
const BATCH_SIZE = 16;
const GRPC_BATCH_SIZE = 128;
const QUEUE_COUNT = 4;
/** A busy machine splits bursts over several entries. A round is short, so that some have no such burst. */
const BURSTS_PER_ROUND = 4;
/** The first rounds warm the brokers. */
const ROUND_COUNT = 40;
const BODY = Buffer.alloc(1_024, 'm');
const DELAY_SECONDS = 3_600;
const CODE_OK = 20_000;

type Path = keyof typeof BOUNDS;
interface Load {
  /** Of one burst. */
  readonly messageCount: number;
  /** The topic that is filled beforehand. */
  readonly reads?: string;
  burst(): Promise<void>;
}
type Ports = { readonly grpc: string; readonly remoting: string };

const listOf = <T>(length: number, make: (at: number) => T) =>
  Array.from({ length }, (_, at) => make(at));

class GrpcLoads {
  readonly #client: BurstClient;
  #requestCount = 0;

  constructor(client: BurstClient) {
    this.#client = client;
  }

  sends(topicAt: (at: number) => string, batchSize = 1, system: object = {}): Load {
    const messageCount = batchSize === 1 ? BURST_SIZE : BATCHED_BURST_SIZE;
    const aRequest = (at: number) => {
      const queueId = batchSize === 1 ? 0 : this.#requestCount++ % QUEUE_COUNT;
      const aMessage = () =>
        rawMessage(topicAt(at), { keys: [randomUUID()], queueId, ...system }, { body: BODY });
      return { messages: listOf(batchSize, aMessage) };
    };
    const burst = () => this.#succeed('sendMessage', listOf(messageCount / batchSize, aRequest));
    return { messageCount, burst };
  }

  receives(name: string, messageCount: number, acksPerRequest = 1): Load {
    const batchSize = Math.min(messageCount, Math.max(BURST_SIZE, acksPerRequest));
    const polls = listOf(messageCount / batchSize, () => pollRequest(name, name, { batchSize }));
    const burst = async () => {
      type Element = { message: WireMessage | null };
      const entries = (await this.#client.call<Element>('receiveMessage', polls))
        .flatMap(({ message }) => message?.systemProperties ?? [])
        .map(({ messageId, receiptHandle }) => ({ messageId, receiptHandle }));
      equal(entries.length, messageCount);
      const acks = listOf(messageCount / acksPerRequest, () => ({
        group: { name },
        topic: { name },
        entries: entries.splice(0, acksPerRequest),
      }));
      await this.#succeed('ackMessage', acks);
    };
    return { messageCount, reads: name, burst };
  }

  async fill(topic: string, messageCount: number): Promise<void> {
    const { burst } = this.sends(() => topic, GRPC_BATCH_SIZE);
    for (let left = messageCount; left > 0; left -= BATCHED_BURST_SIZE) await burst();
  }

  async #succeed(method: string, requests: readonly object[]): Promise<void> {
    const answers = await this.#client.call<{ status: Status }>(method, requests);
    equal(answers.length, requests.length);
    for (const { status } of answers) equal(status.code, CODE_OK, status.message);
  }
}

function classicSends(sender: Sender, messageCount: number, batchSize: number): Load {
  const burst = async () => {
    const refusals = await Promise.all(listOf(messageCount / batchSize, sender.send));
    for (const refusal of refusals) equal(refusal, null);
  };
  return { messageCount, burst };
}

function classicPulls(puller: ReturnType<typeof openClassicConnection>, name: string): Load {
  let pullCount = 0;
  const burst = async () => {
    const queueOffset = BURST_SIZE * Math.floor(pullCount / QUEUE_COUNT);
    const { code, extFields, remark } = await puller.ask(REQUEST_CODE.pullMessage, {
      commitOffset: '0',
      consumerGroup: name,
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
  };
  return { messageCount: BURST_SIZE, reads: name, burst };
}

function loadsAt(owner: Owner, node: Ports, options: SenderOptions) {
  const classic = openSender('remoting', node.remoting, options);
  const batches = openSender('remoting', node.remoting, { ...options, batchSize: BATCH_SIZE });
  const caller = new BurstClient(node.grpc, options);
  const puller = openClassicConnection(node.remoting, options);
  for (const client of [classic, batches, caller, puller]) owner.after(async () => client.close());
  const [grpc, name] = [new GrpcLoads(caller), options.topic];
  const loads: Record<Path, Load> = {
    'classic send in a batch of 16': classicSends(batches, BATCHED_BURST_SIZE, BATCH_SIZE),
    'gRPC send in a batch of 128': grpc.sends(() => name, GRPC_BATCH_SIZE),
    'classic send': classicSends(classic, BURST_SIZE, 1),
    'gRPC send': grpc.sends(() => name),
    'gRPC send, each to another topic': grpc.sends((at) => `${name}-${at}`),
    'gRPC send with a delay': grpc.sends(() => `${name}-delayed`, 1, {
      messageType: MESSAGE_TYPE.delay,
      deliveryTimestamp: { seconds: Math.ceil(Date.now() / 1_000) + DELAY_SECONDS, nanos: 0 },
    }),
    'gRPC receive and acknowledge in batches': grpc.receives(
      `${name}-batches`,
      BATCHED_BURST_SIZE,
      GRPC_BATCH_SIZE,
    ),
    'gRPC receive and acknowledge': grpc.receives(`${name}-received`, BURST_SIZE),
    'lone gRPC receive and acknowledge': grpc.receives(`${name}-lone`, 1),
    'classic pull of 32': classicPulls(puller, `${name}-pulled`),
  };
  return { loads, grpc };
}

/** @param counters the sockets of cost-counter.ts. @returns the costs of one message, and the sites of the last round */
async function lowestCosts(counters: readonly string[], load: Load): Promise<Spent> {
  const spent = () => Promise.all(counters.map((path) => json(connect(path)) as Promise<Spent>));
  const messageCount = BURSTS_PER_ROUND * load.messageCount;
  const lowest: Spent = {
    heapBytes: Infinity,
    bufferBytes: Infinity,
    promises: Infinity,
    systemCalls: Infinity,
    cpuUs: Infinity,
    sites: {},
  };
  await spent();
  for (let round = 0; round < ROUND_COUNT; round++) {
    for (let count = 0; count < BURSTS_PER_ROUND; count++) await load.burst();
    const ofBrokers = await spent();
    for (const measure of [...MEASURES, 'cpuUs'] as const) {
      const total = ofBrokers.reduce((sum, costs) => sum + costs[measure], 0);
      lowest[measure] = Math.min(lowest[measure], total / messageCount);
    }
    lowest.sites = {};
    for (const [site, bytes] of ofBrokers.flatMap(({ sites }) => Object.entries(sites)))
      lowest.sites[site] = (lowest.sites[site] ?? 0) + bytes / messageCount;
  }
  return lowest;
}

test('a message costs a bounded number of bytes, promises and system calls', (t) =>
  owning(async (owner) => {
    const { COSTS_PATHS = '', COSTS_AT, COSTS_SITES } = process.env;
    const directory = aWorkingDirectory(owner);
    const counter = new URL('./cost-counter.js', import.meta.url);
    process.env['COSTS_DIR'] = directory;
    process.env['NODE_OPTIONS'] = `${process.env['NODE_OPTIONS'] ?? ''} --import=${counter}`;
    const { cluster, senderOptions } = await startSecuredCluster(owner, {
      isEnforced: true,
      hasTls: true,
    });
    const leader = await cluster.leader();
    const node = cluster.nodes.find(
      ({ nodeId }) => (nodeId === leader) === (COSTS_AT === 'leader'),
    )!;
    const counters = cluster.nodes.map(({ nodeId }) => `${directory}/${cluster.pidOf(nodeId)}`);
    const { loads, grpc } = loadsAt(owner, node, senderOptions);
    const excesses: string[] = [];
    for (const [path, load] of Object.entries(loads)) {
      if (!new RegExp(COSTS_PATHS).test(path)) continue;
      if (load.reads !== undefined)
        await grpc.fill(load.reads, ROUND_COUNT * BURSTS_PER_ROUND * load.messageCount);
      const costs = await lowestCosts(counters, load);
      for (const [at, measure] of MEASURES.entries()) {
        const bound = BOUNDS[path as Path][at]!;
        const line = `${path}: ${costs[measure].toFixed(2)} ${measure}, at most ${bound}`;
        t.diagnostic(line);
        if (costs[measure] > bound || costs[measure] <= 0) excesses.push(line);
      }
      t.diagnostic(`${path}: ${costs.cpuUs.toFixed(1)} us of CPU`);
      const sites = Object.entries(costs.sites).sort(([, one], [, other]) => other - one);
      for (const [site, bytes] of sites.slice(0, Number(COSTS_SITES)))
        t.diagnostic(`${bytes.toFixed(0).padStart(7)} ${site}`);
    }
    if (COSTS_SITES === undefined) deepEqual(excesses, []);
  }));
