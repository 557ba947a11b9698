/**
 * A consumer holds messages when the node dies by which it got them. Its client knows only one entry of
 * the route at which it can acknowledge them: that of the dead node.
 */
import { deepEqual } from 'node:assert/strict';
import { suite, test } from 'node:test';
import {
  type MessageView,
  startProducer,
  startSimpleConsumer,
} from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const BATCH_COUNT = 20;
const HELD_COUNT = 40;
/** More than an election takes. */
const INVISIBLE_MS = 60_000;

suite('messages that are held when their node dies', { timeout: 300_000 }, () => {
  test('are acknowledged at the first attempt by way of another node', async () => {
    await owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const victimId = await cluster.leader();
      const victim = cluster.node(victimId).grpc;
      const { grpc } = cluster.nodes.find(({ nodeId }) => nodeId !== victimId)!;
      const producer = await startProducer(owner, grpc, 'held');
      const consumer = await startSimpleConsumer(owner, grpc, 'held', 'holders');
      const held: MessageView[] = [];
      while (held.length < HELD_COUNT) {
        const bodies = Array.from({ length: BATCH_COUNT }, (_, i) => Buffer.from(`${i}`));
        await Promise.all(bodies.map((body) => producer.send({ topic: 'held', body })));
        const views = await consumer.receive(BATCH_COUNT, INVISIBLE_MS);
        // The client takes the nodes in turn.
        if (views.every((view) => firstAddressOf(view) === victim)) held.push(...views);
        else await Promise.all(views.map((view) => consumer.ack(view)));
      }
      await cluster.kill(victimId);
      await cluster.leader();
      const outcomes = await Promise.allSettled(held.map((view) => consumer.ack(view)));
      deepEqual(
        outcomes.filter(({ status }) => status === 'rejected'),
        [],
      );
    });
  });
});

/** Where the client connects first among the addresses of the node's entry in the route. */
function firstAddressOf(view: MessageView): string | undefined {
  return view.endpoints.facade.replace(/^ipv4:/, '').split(',')[0];
}
