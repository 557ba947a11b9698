/**
 * `node dist/bench/growth.js [--only topics,queues]`: what ten times more of one thing costs. A new group of three gets a
 * small and then a large number of it. At each size the same probe runs: 32 loops that send, receive and acknowledge.
 */
import { parseArgs } from 'node:util';
import { KIB, MIB } from '../src/base/sizes.ts';
import type { MqClient } from '../src/client/mq-client.ts';
import { clientOf } from '../test/interop/helpers/audit.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { ClassicSender } from './classic-sender.ts';
import { runLoad } from './load.ts';
import { cpuSecondsOf, ownBytesOf } from './process-stats.ts';
import { RawConsumer } from './raw-consumer.ts';
import { BENCH_TOPIC, RawSender } from './raw-sender.ts';

const BATCH_SIZE = 25;
const IN_FLIGHT = 32;
const WARM_UP_SECONDS = 10;

interface Scene {
  readonly client: MqClient;
  readonly sender: RawSender;
  readonly consumer: RawConsumer;
  readonly remoting: string;
  readonly opened: { close(): void }[];
  /** Probes that wait for a message beside those that have sent one. */
  idlePollCount: number;
}

type Grow = (scene: Scene, from: number, to: number) => Promise<unknown>;

const DIMENSIONS: Readonly<Record<string, readonly [small: number, grow: Grow]>> = {
  topics: [
    900,
    ({ client }, from, to) => inParallel(to - from, (i) => client.topicPut(`t${from + i}`, 8)),
  ],
  queues: [100, ({ client }, _, to) => client.topicPut(BENCH_TOPIC, to)],
  consumers: [
    100,
    async (scene, _, to) => {
      scene.idlePollCount = to;
    },
  ],
  connections: [
    900,
    ({ opened, remoting }, from, to) =>
      inParallel(to - from, async () => {
        const sender = await ClassicSender.open([remoting], 'other', 1);
        opened.push(sender);
        const refusal = await sender.tryOne();
        if (refusal !== null) throw new Error(refusal);
      }),
  ],
  'in-flight': [
    10_000,
    ({ sender, consumer }, from, to) =>
      inParallel((to - from) / BATCH_SIZE, async () => {
        await sender.send(BATCH_SIZE);
        await consumer.receive(BATCH_SIZE);
      }),
  ],
  backlog: [
    50_000,
    ({ sender }, from, to) => inParallel((to - from) / BATCH_SIZE, () => sender.send(BATCH_SIZE)),
  ],
};

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '5' }, only: { type: 'string' } },
});
console.log('| What | Count | msg/s | p50 ms | p99 ms | p99.9 ms | CPU us/msg | Own MiB |');
console.log('|---|---:|---:|---:|---:|---:|---:|---:|');
for (const name of values.only?.split(',') ?? Object.keys(DIMENSIONS)) {
  const dimension = DIMENSIONS[name];
  if (dimension === undefined) throw new Error(`--only: some of ${Object.keys(DIMENSIONS)}`);
  await measure(name, ...dimension);
}

async function measure(name: string, small: number, grow: Grow): Promise<void> {
  const cluster = await TestCluster.start({ segmentSizeBytes: 64 * MIB });
  const { grpc, remoting } = cluster.node(await cluster.leader());
  const clients = {
    client: clientOf(cluster),
    sender: new RawSender(grpc, KIB),
    consumer: new RawConsumer(grpc, 'probe'),
  };
  const scene: Scene = { ...clients, remoting, opened: Object.values(clients), idlePollCount: 0 };
  const sumOf = (figure: (pid: number) => number) =>
    cluster.nodes.reduce((sum, { nodeId }) => sum + figure(cluster.pidOf(nodeId)), 0);
  try {
    await scene.client.topicPut(BENCH_TOPIC, 8);
    await probe(scene, WARM_UP_SECONDS, () => 0);
    for (const [from, to] of [
      [0, small],
      [small, 10 * small],
    ] as const) {
      await grow(scene, from, to);
      const load = await probe(scene, Number(values.seconds), () => sumOf(cpuSecondsOf));
      const figures = [
        to,
        load.messagesPerSecond,
        load.p50Ms,
        load.p99Ms,
        load.p999Ms,
        load.cpuMicros,
        sumOf(ownBytesOf) / MIB,
      ];
      console.log(
        `| ${name} | ${figures.map((figure) => Math.round(figure).toLocaleString('en')).join(' | ')} |`,
      );
    }
  } finally {
    for (const each of scene.opened) each.close();
    await cluster.close();
  }
}

async function probe(
  { sender, consumer, idlePollCount }: Scene,
  seconds: number,
  cpuSeconds: () => number,
) {
  // The oldest poll gets the next message, so each loop adds a poll at the end and awaits the first.
  const polls = Array.from({ length: idlePollCount }, () => consumer.receive(1));
  const cpuBefore = cpuSeconds();
  const plan = { inFlight: IN_FLIGHT, seconds, warmUpSeconds: 0, messagesPerRequest: 1 };
  const load = await runLoad(plan, async () => {
    await sender.send(1);
    for (;;) {
      // Ends: a message was sent for this loop.
      polls.push(consumer.receive(1));
      const [message] = (await polls.shift()) ?? [];
      if (message !== undefined) return consumer.acknowledge(message);
    }
  });
  const cpuMicros = ((cpuSeconds() - cpuBefore) * 1e6) / load.messages;
  await Promise.all(polls);
  return { ...load, cpuMicros };
}

async function inParallel(count: number, act: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < count) await act(next++);
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
}
