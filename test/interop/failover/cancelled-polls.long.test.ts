/**
 * A client that cancels its polls all at once leaves alone what others do through the same node. That no
 * connection between nodes ends by it is shown without processes in src/client/call-client.test.ts.
 */
import { randomUUID } from 'node:crypto';
import { suite, test } from 'node:test';
import { clientOf } from '../helpers/audit.ts';
import { owning } from '../helpers/owner.ts';
import { pollRequest, rawClient, sendRaw } from '../helpers/raw-calls.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const CANCELLED_COUNT = 1_500;
/** On a busy machine a node that begins all of them at once is silent for too long. */
const STEP_COUNT = 100;
const POLL_WAIT_MS = 100_000;
const SEND_MS = 30_000;
/** After the polls are cancelled. */
const SEND_COUNT = 50;

suite('polls cancelled at once', { timeout: 240_000 }, () => {
  test(`${CANCELLED_COUNT} polls end at a follower, and each send of another client there succeeds`, async () => {
    await owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const admin = clientOf(cluster);
      owner.after(async () => admin.close());
      // Sends go elsewhere, so that the polls go on waiting.
      for (const topic of ['orders', 'bills']) await admin.topicPut(topic, 1);
      await cluster.converged();
      const leader = await cluster.leader();
      const follower = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;

      const sender = rawClient(owner, follower.grpc);
      const send = () => sendRaw(sender, 'bills', randomUUID(), 'paid', SEND_MS);
      const poller = rawClient(owner, follower.grpc);
      const request = pollRequest('orders', 'leaving', { waitMs: POLL_WAIT_MS });
      const cancels: (() => void)[] = [];
      while (cancels.length < CANCELLED_COUNT) {
        for (let i = 0; i < STEP_COUNT; i++) {
          cancels.push(poller.startAndForget('receiveMessage', request));
        }
        await waitFor('the polls to be forwarded', async () => {
          const metrics = await cluster.metrics(follower.nodeId);
          return (metrics?.get('mqraft_forwarded_calls_total') ?? 0) >= cancels.length || null;
        });
        await send();
      }
      for (const cancel of cancels) cancel();

      for (let i = 0; i < SEND_COUNT; i++) await send();
    });
  });
});
