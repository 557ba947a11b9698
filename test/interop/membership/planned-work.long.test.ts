/** Planned work fails no send of the clients that cannot try another node. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId } from '../../../src/base/units.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { ALLOW_ALL, hasGone, remove } from '../helpers/membership-scene.ts';
import { startProducer } from '../helpers/official-client.ts';
import { Operator } from '../helpers/operator.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const TOPIC = 'planned';
/** Enough for each entry of a route to get some. */
const MESSAGE_GROUP_COUNT = 30;

testWith(
  await classicJavaProgram('5.5.0'),
  'no classic send with a selector fails while a leader is drained and killed, stopped, or removed',
  (program, t) =>
    owning(async (owner) => {
      // Supervised brokers stop at once by default.
      const cluster = await TestCluster.start({ brokerArgs: ['--stop-grace-seconds', '35'] });
      owner.after(() => cluster.close());
      const operator = new Operator(cluster);
      await cluster.leader();
      const client = new ForeignClient(
        owner,
        { ...program, command: ['env', 'SEND_PAUSE_MS=200', ...program.command] },
        { mode: 'order', endpoints: cluster.nameServer, security: 'plaintext', topic: TOPIC },
      );
      const failuresOf = async (what: string) => {
        const goal = client.sent.size + 50;
        await client.until(`sends after ${what}`, () => client.sent.size >= goal);
        t.diagnostic(`${client.sent.size} sent after ${what}`);
        return client.failures.splice(0);
      };
      // A send with a selector needs the topic's route, which only a plain send can do without.
      await (await startProducer(owner, cluster.nodes[0]!.grpc, TOPIC)).shutdown();
      await failuresOf('the start');

      const nodeId = NodeId(await cluster.leader());
      await operator.change({ kind: 'drain', nodeId });
      await cluster.kill(nodeId);
      deepEqual(await failuresOf('the drain'), []);
      await cluster.startNode(nodeId);
      await operator.change({ kind: 'undrain', nodeId });

      const stopped = await cluster.leader();
      process.kill(cluster.pidOf(stopped), 'SIGTERM');
      equal(await cluster.exitOf(stopped), 0);
      deepEqual(await failuresOf('the stop'), []);
      await cluster.startNode(stopped);

      const removed = await cluster.leader();
      await operator.change(remove(removed), { allow: ALLOW_ALL });
      await hasGone(cluster, removed);
      deepEqual(await failuresOf('the removal'), []);
      for (const each of cluster.nodes) await cluster.kill(each.nodeId);
    }, LONG_BODY_TIMEOUT_MS),
);

test('the ordered sends of a Node.js producer outlive a replacement and one more failure', () =>
  owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    const operator = new Operator(cluster);
    await cluster.leader();
    const producer = await startProducer(owner, cluster.node('n3').grpc, TOPIC);
    const sendToAll = async () => {
      for (let at = 0; at < MESSAGE_GROUP_COUNT; at++)
        await producer.send({ topic: TOPIC, messageGroup: `key-${at}`, body: Buffer.from('x') });
    };
    await sendToAll();
    await cluster.kill('n1');
    await cluster.leader();
    const { checks } = await operator.replace('n1', 'n4', true);
    const { observed = '' } = checks.find(({ id }) => id === 'keptRoutes') ?? {};
    match(observed, /Node\.js producers, which keep n1 in their routes: \S+@\d+@/);
    cluster.dropNode('n1');
    await cluster.kill('n2');
    await cluster.leader();
    await sendToAll();
  }));
