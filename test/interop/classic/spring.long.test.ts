/** RocketMQ's starter for Spring Boot, against a name server and three brokers. */
import { deepEqual, ok } from 'node:assert/strict';
import { clientOf } from '../helpers/audit.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { springProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const TIMEOUT_MS = 180_000;
const STEPS = Array.from({ length: 20 }, (_, i) => `step ${i}`);
/** Attempt, tag, keys and body, sorted. */
const PUSHED = [
  '1 greeting order-1 你好, mq-raft',
  '1 payment order-1 open',
  '1 payment order-1 paid',
  '2 payment order-1 paid',
];

testWith(
  await springProgram(),
  'Spring: the template sends, also in order and in transactions, and listeners consume and retry',
  (program) =>
    owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const topic = 'spring';
      // Listeners start before the first send, and would look for a new topic only every 30 s.
      const admin = clientOf(cluster);
      owner.after(async () => admin.close());
      await admin.topicPut(topic, 4);
      const where = { endpoints: cluster.nameServer, security: 'plaintext' } as const;
      const client = new ForeignClient(owner, program, { mode: 'tour', ...where, topic });
      const linesOf = (way: string) => client.received.filter((line) => line.way === way);
      const isThere = () =>
        linesOf('push').length >= PUSHED.length && linesOf('order').length >= STEPS.length;
      await client.until('all messages', isThere, TIMEOUT_MS);
      await client.ended();
      deepEqual(client.failures, []);
      const pushed = linesOf('push').map((m) => `${m.attempt} ${m.tag} ${m.keys} ${m.body}`);
      deepEqual(pushed.sort(), PUSHED);
      deepEqual(
        linesOf('order').map(({ messageId, body }) => [client.sent.get(messageId), body]),
        STEPS.map((step) => [step, step]),
      );
      ok(client.said.includes('checked open'));
    }),
);
