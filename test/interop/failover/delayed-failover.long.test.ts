/** Messages for a given time with the official Node client, on real processes whose leader is killed when they are due. */
import { deepEqual, ok } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { anomaliesOf, readWholeTopic } from '../helpers/audit.ts';
import { drain, startProducer, startSimpleConsumer } from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'reminders';
const COUNT = 400;
/** Long enough for all sends on a busy machine. */
const AHEAD_MS = 5_000;
/** All within this time, with the death of the leader in the middle. */
const SPREAD_MS = 2_000;

suite('messages for a given time', { timeout: 120_000 }, () => {
  test('none is early, lost or doubled when the leader dies, and recalled ones stay away', async (t) => {
    await owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const leader = await cluster.leader();
      const { grpc } = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
      const producer = await startProducer(owner, grpc, TOPIC);
      const firstAtMs = Date.now() + AHEAD_MS;
      const sends = Array.from({ length: COUNT }, async (_, i) => {
        const deliveryTimestamp = new Date(firstAtMs + Math.floor((i / COUNT) * SPREAD_MS));
        return producer.send({ topic: TOPIC, deliveryTimestamp, body: Buffer.from(`${i}`) });
      });
      const receipts = await Promise.all(sends);
      const recalled = receipts.filter((_, i) => i % 8 === 0);
      for (const { recallHandle } of recalled) await producer.recallMessage(TOPIC, recallHandle);

      await waitFor('half of them to be due', async () => {
        return Date.now() > firstAtMs + SPREAD_MS / 2 ? true : null;
      });
      await cluster.kill(leader);
      const want = new Set(
        receipts.filter((_, i) => i % 8 !== 0).map(({ messageId }) => messageId),
      );
      const consumer = await startSimpleConsumer(owner, grpc, TOPIC, 'reminder');
      const received = await drain(consumer, want, 60_000);
      deepEqual(new Set(received.map(({ view }) => view.messageId)), want);

      await cluster.startNode(leader);
      await cluster.converged();
      const stored = await readWholeTopic(cluster, TOPIC);
      deepEqual(anomaliesOf(stored), []);
      deepEqual(new Set(stored.map(({ messageId }) => messageId)), want);
      const lateMs = stored.map((each) => each.storeTimestampMs - (each.deliverAtMs ?? Infinity));
      ok(Math.min(...lateMs) >= 0, 'none is early');
      t.diagnostic(`${stored.length} delivered, at most ${Math.max(...lateMs)} ms late`);
    });
  });
});
