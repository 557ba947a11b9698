/**
 * `node dist/bench/consume.js`: what consumers get out of three real brokers. Each plan is a new group that goes through the
 * same waiting messages and acknowledges each in a call of its own, as simple consumers do.
 *
 * The last column is a consumer for which nothing waits: one message is sent, received and acknowledged, then the next.
 */
import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { MIB } from '../src/base/sizes.ts';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { prepareProfiles, switchProfiles } from './broker-profiles.ts';
import { cpuSecondsOf } from './process-stats.ts';
import { RawConsumer } from './raw-consumer.ts';
import { RawSender } from './raw-sender.ts';

const BODY_SIZE_BYTES = 1_024;
const MESSAGES_PER_SEND = 32;
const SENDS_AT_ONCE = 8;
const WARM_UP_SECONDS = 1;

interface Plan {
  readonly path: 'leader' | 'follower';
  readonly polls: number;
  readonly batchSize: number;
  /** Else the acknowledgements of one answer are under way together. */
  readonly acksInTurn?: true;
}

const PLANS: readonly Plan[] = [
  ...(['leader', 'follower'] as const).flatMap((path) =>
    [1, 32].flatMap((batchSize) =>
      [1, 8, 32].map((polls) => ({ path, polls, batchSize }) satisfies Plan),
    ),
  ),
  { path: 'follower', polls: 1, batchSize: 32, acksInTurn: true },
];

const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '100000' },
    seconds: { type: 'string', default: '4' },
    /** Only these plans, as leader-8x32,follower-1x1: polls times batch size. */
    only: { type: 'string' },
    /** So many priorities have queues in the topic: the waiting messages have none. */
    priorities: { type: 'string', default: '0' },
    /** `dist/src/bin` of another build. */
    program: { type: 'string' },
    /** CPU profiles of the brokers go into this folder; use it with --only. */
    profile: { type: 'string' },
  },
});
const messageCount = Number(values.messages);
const seconds = Number(values.seconds);
if (!(messageCount > 0 && seconds > 0)) throw new Error('--messages and --seconds: above 0');
const nameOf = ({ path, polls, batchSize, acksInTurn }: Plan): string =>
  `${path}-${polls}x${batchSize}${acksInTurn ? '-in-turn' : ''}`;
const only = values.only?.split(',') ?? PLANS.map(nameOf);
const plans = PLANS.filter((plan) => only.includes(nameOf(plan)));
if (plans.length === 0) throw new Error(`--only: some of ${PLANS.map(nameOf).join(', ')}`);
if (values.profile !== undefined) prepareProfiles(values.profile);

const { program } = values;
const cluster = await TestCluster.start({
  segmentSizeBytes: 64 * MIB,
  ...(program !== undefined && { binFolderOf: () => resolve(program) }),
});
try {
  const leader = await cluster.leader();
  await fill(cluster.node(leader).grpc);
  for (const plan of plans) {
    const address = cluster.nodes.find(
      ({ nodeId }) => (nodeId === leader) === (plan.path === 'leader'),
    )!.grpc;
    if (values.profile !== undefined) await switchProfiles(cluster);
    console.log(`${nameOf(plan).padEnd(26)} ${await measure(plan, address)}`);
    if (values.profile !== undefined) await switchProfiles(cluster);
  }
  console.log(`${'one message at a time'.padEnd(26)} ${await measureTrickle(leader)}`);
} finally {
  await cluster.close();
}

async function fill(address: string): Promise<void> {
  const sender = new RawSender(address, BODY_SIZE_BYTES);
  await waitFor('the first send', async () => ((await sender.trySend(1)) ? true : null));
  for (let priority = 1; priority <= Number(values.priorities); priority++) {
    const isSent = async () => ((await sender.trySendUrgent(priority)) ? true : null);
    await waitFor(`a message with priority ${priority}`, isSent);
  }
  const lane = async (): Promise<void> => {
    while (sender.sentCount < messageCount) await sender.send(MESSAGES_PER_SEND);
  };
  await Promise.all(Array.from({ length: SENDS_AT_ONCE }, lane));
  sender.close();
}

async function measure(plan: Plan, address: string): Promise<string> {
  const consumer = new RawConsumer(address, randomUUID());
  const seen = new Set<string>();
  let isCounting = false;
  let isOver = false;
  let count = 0;
  const lane = async (): Promise<void> => {
    while (!isOver) {
      const messages = await consumer.receive(plan.batchSize);
      if (messages.length === 0) throw new Error(`${nameOf(plan)} has read everything: use more`);
      const acknowledge = async (message: (typeof messages)[number]): Promise<void> => {
        if (seen.has(message.messageId)) throw new Error(`${message.messageId} came twice`);
        seen.add(message.messageId);
        await consumer.acknowledge(message);
        if (isCounting) count++;
      };
      if (plan.acksInTurn) for (const message of messages) await acknowledge(message);
      else await Promise.all(messages.map(acknowledge));
    }
  };
  const lanes = Promise.all(Array.from({ length: plan.polls }, lane));
  await Promise.race([lanes, delay(WARM_UP_SECONDS * 1_000)]);
  isCounting = true;
  const [before, firstEntry] = [cpuMicros(), await lastEntry()];
  const beganAtMs = performance.now();
  await Promise.race([lanes, delay(seconds * 1_000)]);
  isCounting = false;
  const tookMs = performance.now() - beganAtMs;
  const [after, entry] = [cpuMicros(), await lastEntry()];
  isOver = true;
  await lanes;
  consumer.close();
  const perMessage = (micros: number): string => (micros / count).toFixed(0);
  const perEntry = (count / (entry - firstEntry)).toFixed(1);
  return `${Math.round((count * 1_000) / tookMs)}/s, ${perEntry} messages/entry, CPU us/message: brokers ${perMessage(after.brokers - before.brokers)}, client ${perMessage(after.client - before.client)}`;
}

/** Through a follower; the producer is at the leader. */
async function measureTrickle(leader: string): Promise<string> {
  const follower = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
  const topic = 'trickle';
  const sender = new RawSender(cluster.node(leader).grpc, BODY_SIZE_BYTES, topic);
  const consumer = new RawConsumer(follower.grpc, 'trickle', topic);
  await waitFor('the first send', async () => ((await sender.trySend(1)) ? true : null));
  const times: number[] = [];
  const endAtMs = performance.now() + seconds * 1_000;
  while (performance.now() < endAtMs) {
    const beganAtMs = performance.now();
    const received = consumer.receive(32);
    if (times.length > 0) await sender.send(1);
    for (const message of await received) await consumer.acknowledge(message);
    times.push(performance.now() - beganAtMs);
  }
  sender.close();
  consumer.close();
  times.sort((a, b) => a - b);
  const [p50, p99] = [0.5, 0.99].map((share) => times[Math.floor(share * times.length)]!);
  return `${Math.round(times.length / seconds)}/s, p50 ${p50!.toFixed(1)} ms, p99 ${p99!.toFixed(1)} ms`;
}

async function lastEntry(): Promise<number> {
  const index = (await cluster.metrics(await cluster.leader()))?.get('mqraft_raft_applied_index');
  if (index === undefined) throw new Error('The leader does not tell its applied index');
  return index;
}

function cpuMicros(): { readonly brokers: number; readonly client: number } {
  const { user, system } = process.cpuUsage();
  const brokers = cluster.nodes.reduce(
    (sum, { nodeId }) => sum + cpuSecondsOf(cluster.pidOf(nodeId)) * 1e6,
    0,
  );
  return { brokers, client: user + system };
}
