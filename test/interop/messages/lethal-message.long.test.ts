/** One message kills an official Java consumer, which is started again and again. */
import { deepEqual, ok } from 'node:assert/strict';
import { QueueOffset } from '../../../src/base/units.ts';
import { LEVEL_OF } from '../../../src/protocol/level-of.ts';
import { clientOf } from '../helpers/audit.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { javaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { Operator } from '../helpers/operator.ts';
import { owning } from '../helpers/owner.ts';
import { rawClient, sendRaw } from '../helpers/raw-calls.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'orders';
const ATTEMPTS = 4;
const GOOD = Array.from({ length: 200 }, (_, at) => `good-${at}`);
/** Two deaths make it a suspect that comes alone. */
const DEATHS_MAX = ATTEMPTS + 2;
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
        await new Operator(cluster).change({ kind: 'finalizeFeatures', level: LEVEL_OF.suspects });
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
