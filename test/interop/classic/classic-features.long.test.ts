/** What the classic Java client can do beside sending and consuming, against name server and three brokers. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { after, before, suite, type TestContext } from 'node:test';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram, type ForeignProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const FEATURES_TIMEOUT_MS = 90_000;
const MEMBERS_TIMEOUT_MS = 60_000;
const STEPS = Array.from({ length: 20 }, (_, i) => `step ${i}`);
const ALL = [...STEPS, 'open', 'paid'].sort();

suite('more of the classic protocol', { timeout: 400_000 }, async () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(() => cluster.close());

  for (const version of ['4.9.8', '5.5.0']) {
    testWith(
      await classicJavaProgram(version, 'ClassicFeatures'),
      `transactions, order, broadcasting and replies with Java ${version}`,
      (program) => usesAllFeatures(cluster, program),
    );
  }

  testWith(
    await classicJavaProgram('5.5.0'),
    'two consumers divide the queues, and one takes all when the other is killed',
    (program, t) => dividesTheQueues(cluster, program, t),
  );
});

async function usesAllFeatures(cluster: TestCluster, program: ForeignProgram): Promise<void> {
  await owning(async (owner) => {
    const topic = `features-${program.name.replace(/\W+/g, '-')}`;
    const options = { mode: 'tour', security: 'plaintext', topic } as const;
    const client = new ForeignClient(owner, program, { ...options, endpoints: cluster.nameServer });
    const bodies = (way: string) =>
      client.received.filter((line) => line.way === way).map(({ body }) => body);
    const isThere = () =>
      ['order', 'first', 'second'].every((way) => bodies(way).length >= ALL.length) &&
      client.said.some((line) => line.startsWith('answered'));
    await client.until('all messages and a reply', isThere, FEATURES_TIMEOUT_MS);
    await client.ended();
    for (const way of ['order', 'first', 'second']) deepEqual(bodies(way).sort(), ALL);
    const inOrder = bodies('order').filter((body) => body.startsWith('step'));
    deepEqual(inOrder, STEPS);
    ok(client.said.includes('checked open'));
    ok(client.said.some((line) => /^answered re: question \d+$/.test(line)));
    deepEqual(client.failures, []);
  });
}

async function dividesTheQueues(
  cluster: TestCluster,
  program: ForeignProgram,
  t: TestContext,
): Promise<void> {
  await owning(async (owner) => {
    const options = { mode: 'load', security: 'plaintext', topic: 'members' } as const;
    const start = () =>
      new ForeignClient(owner, program, { ...options, endpoints: cluster.nameServer });
    const one = start();
    await one.until('the first messages', () => one.received.length > 0, MEMBERS_TIMEOUT_MS);
    const two = start();
    await two.until('its part of the messages', () => two.received.length > 50, MEMBERS_TIMEOUT_MS);
    await one.stopSending();
    await two.stopSending();
    const sent = new Set([...one.sent.keys(), ...two.sent.keys()]);
    const received = () => [...one.received, ...two.received].map(({ messageId }) => messageId);
    const isConsumed = () => new Set(received()).size === sent.size;
    await two.until('the rest of the messages', isConsumed, MEMBERS_TIMEOUT_MS);
    const doubled = received().length - sent.size;
    t.diagnostic(`${one.received.length} and ${two.received.length} received, ${doubled} by both`);
    await one.kill();
    const three = start();
    await three.until('more sends', () => three.sent.size > 200, MEMBERS_TIMEOUT_MS);
    await three.stopSending();
    const isTaken = () => {
      const ids = [...two.received, ...three.received].map(({ messageId }) => messageId);
      return [...three.sent.keys()].every((id) => ids.includes(id));
    };
    await three.until('all of them consumed', isTaken, MEMBERS_TIMEOUT_MS);
    equal(three.failures.length + two.failures.length, 0);
    await Promise.all([two.ended(), three.ended()]);
  });
}
