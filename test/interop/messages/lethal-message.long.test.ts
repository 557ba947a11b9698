/** An official Java consumer dies, of one message or of something else, and is started again and again. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { mapBounded } from '../../../src/base/map-bounded.ts';
import { QueueOffset } from '../../../src/base/units.ts';
import { SUSPECTS } from '../../../src/broker/common/limits/consume.ts';
import { clientOf } from '../helpers/audit.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { javaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { rawClient, sendRaw } from '../helpers/raw-calls.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'orders';
const ATTEMPTS = 4;
const GOOD = Array.from({ length: 200 }, (_, at) => `good-${at}`);
/** Four deaths make it a suspect that comes alone. */
const DEATHS_MAX = ATTEMPTS + 4;
const LIFE_TIMEOUT_MS = 120_000;

for (const [kind, mode] of [
  ['push', 'mortal'],
  ['simple', 'mortal-simple'],
] as const) {
  const group = `${TOPIC}-${kind}`;
  testWith(
    await javaProgram('5.2.2'),
    `the message that kills its ${kind} consumer is the only dead letter`,
    async (java, t) => {
      await owning(async (owner) => {
        const cluster = await TestCluster.start();
        owner.after(() => cluster.close());
        const own = clientOf(cluster);
        owner.after(async () => own.close());
        await own.topicPut(TOPIC, 4);
        await own.groupPut(group, ATTEMPTS);
        const endpoints = cluster.nodes[0]!.grpc;
        const producer = rawClient(owner, endpoints);
        for (const body of GOOD.toSpliced(5, 0, 'lethal'))
          await sendRaw(producer, TOPIC, body, body);

        const isDone = async () => {
          const { queues } = await own.groupDescribe(group);
          const endCount = queues.reduce((sum, { consumerOffset }) => sum + consumerOffset, 0);
          return endCount === GOOD.length + 1;
        };
        const lives: ForeignClient[] = [];
        while (!(await isDone())) {
          ok(lives.length <= DEATHS_MAX, `the consumer has died ${lives.length} times`);
          const where = { endpoints, security: 'plaintext', topic: TOPIC } as const;
          const life = new ForeignClient(owner, java, { mode, ...where });
          lives.push(life);
          const isOver = async () => life.said.includes('dying') || (await isDone()) || null;
          await waitFor('the consumer to die or to finish', isOver, LIFE_TIMEOUT_MS);
        }

        const page = { group, from: QueueOffset(0), countMax: 100 };
        const { letters } = await own.deadLetters(page);
        deepEqual(
          letters.map(({ death, messageId }) => [messageId, death?.attempts]),
          [['lethal', ATTEMPTS]],
        );
        const good = lives
          .flatMap(({ received }) => received)
          .filter(({ body }) => body !== 'lethal');
        deepEqual(new Set(good.map(({ body }) => body)), new Set(GOOD));
        deepEqual(new Set(good.map(({ attempt }) => attempt)), new Set([1]));
        t.diagnostic(`${lives.length} starts, ${good.length} calls of the listener for the others`);
      });
    },
  );
}

testWith(
  await javaProgram('5.2.2'),
  'a push consumer that was killed twice keeps its threads busy, and gets a new message before the suspects',
  async (java, t) => {
    await owning(async (owner) => {
      const [group, backlogCount, threadCount] = [`${TOPIC}-push`, 1_000, 20];
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const own = clientOf(cluster);
      owner.after(async () => own.close());
      await own.topicPut(TOPIC, 4);
      await own.groupPut(group, ATTEMPTS);
      const endpoints = cluster.nodes[0]!.grpc;
      const producer = rawClient(owner, endpoints);
      const bodies = Array.from({ length: backlogCount }, (_, at) => `slow-${at}`);
      await mapBounded(bodies, 16, (body) => sendRaw(producer, TOPIC, body, body));

      const where = { mode: 'mortal', endpoints, security: 'plaintext', topic: TOPIC } as const;
      const sumOf = async (field: 'lag' | 'suspectCount') =>
        (await own.groupDescribe(group)).queues.reduce((sum, each) => sum + (each[field] ?? 0), 0);
      const lives: ForeignClient[] = [];
      for (const held of ['inFlightCount', 'suspectCount'] as const) {
        const life = new ForeignClient(owner, java, { ...where, mode: 'hanging' });
        lives.push(life);
        const holdsAll = async () => {
          const { queues } = await own.groupDescribe(group);
          return queues.every((queue) => queue.lag === (queue[held] ?? 0)) || null;
        };
        await life.until('its first message', () => life.received.length > 0, LIFE_TIMEOUT_MS);
        await waitFor('the consumer to hold the backlog', holdsAll, LIFE_TIMEOUT_MS);
        await life.kill();
      }
      const suspectCount = await sumOf('suspectCount');
      equal(suspectCount, backlogCount);

      const last = new ForeignClient(owner, java, where);
      const beganMs: number[] = [];
      last.listen(([kind]) => kind === 'received' && beganMs.push(performance.now()));
      await last.until('100 suspects', () => last.received.length >= 100, LIFE_TIMEOUT_MS);
      await sendRaw(producer, TOPIC, 'new', 'new');
      const beforeCount = last.received.length;
      await waitFor('the end', async () => (await sumOf('lag')) === 0 || null, LIFE_TIMEOUT_MS);

      // A thread takes 0.5 s for a message, so those that begin within 0.4 s are worked on together.
      const first = beganMs.slice(0, 200);
      const busyCount = Math.max(
        ...first.map((fromMs) => first.filter((ms) => ms >= fromMs && ms < fromMs + 400).length),
      );
      ok(busyCount >= threadCount / 2, `${busyCount} threads were busy`);
      const aheadCount = last.received.findIndex(({ body }) => body === 'new') - beforeCount;
      ok(aheadCount <= 2 * SUSPECTS.heldAfterTwoMax, `${aheadCount} suspects came first`);
      const received = [...lives, last].flatMap((life) => life.received);
      equal(new Set(received.map(({ body }) => body)).size, backlogCount + 1);
      deepEqual(new Set(received.map(({ attempt }) => attempt)), new Set([1]));
      const pace = beganMs.filter((ms) => ms < beganMs[0]! + 10_000).length / 10;
      t.diagnostic(`${suspectCount} suspects, ${pace} a second, ${aheadCount} before the new one`);
    });
  },
);
