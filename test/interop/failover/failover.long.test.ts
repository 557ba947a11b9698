/** Processes are killed with SIGKILL under load; nothing acknowledged may be missing or doubled. */
import { deepEqual } from 'node:assert/strict';
import { suite, test } from 'node:test';
import {
  allReceived,
  LoadProducer,
  sentMore,
  startProducer,
  startProducerWithUuid,
} from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { everyReplicaHolds } from '../helpers/replica-audit.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const LANES = 16;
suite('fail-over of more than one under load', { timeout: 300_000 }, () => {
  test('kill -9 of each node in turn, the leader second: no failed send, nothing lost or twice', async (t) => {
    await owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const leader = await cluster.leader();
      const [first, last] = cluster.nodes.map(({ nodeId }) => nodeId).filter((id) => id !== leader);
      const producer = await startProducerWithUuid(owner, cluster.node(last!).grpc, 'each');
      const load = new LoadProducer(owner, producer, 'each', LANES);
      for (const victim of [first!, leader, last!]) {
        await sentMore(load, 200);
        await cluster.kill(victim);
        // One more than may have been on its way back when the node was killed.
        await sentMore(load, LANES + 1);
        await cluster.startNode(victim);
        await caughtUp(cluster, victim);
      }
      await load.stop();
      await cluster.converged();
      t.diagnostic(`${load.sent.length} messages, gap of ${Math.round(load.longestGapMs())} ms`);
      deepEqual(load.failures, []);
      await allReceived(owner, load, cluster, cluster.nodes[0]!.grpc, 'each');
      await everyReplicaHolds(cluster, 'each', load.sent);
    });
  });

  test('kill -9 of all three at once: everything acknowledged is there after the restart', async (t) => {
    await owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const producer = await startProducer(owner, cluster.nodes[0]!.grpc, 'blackout');
      const load = new LoadProducer(owner, producer, 'blackout', LANES);
      await sentMore(load, 500);
      await Promise.all(cluster.nodes.map(({ nodeId }) => cluster.kill(nodeId)));
      await Promise.all(cluster.nodes.map(({ nodeId }) => cluster.startNode(nodeId)));
      await cluster.leader();
      await sentMore(load, 100);
      await load.stop();
      await cluster.converged();
      t.diagnostic(`${load.sent.length} acknowledged, ${load.failures.length} sends failed`);
      await allReceived(owner, load, cluster, cluster.nodes[0]!.grpc, 'blackout');
      await everyReplicaHolds(cluster, 'blackout', load.sent);
    });
  });
});

/** The node has applied what the group had when it was asked: the next one may die. */
async function caughtUp(cluster: TestCluster, nodeId: string): Promise<void> {
  const appliedIndex = async (id: string) =>
    (await cluster.metrics(id))?.get('mqraft_raft_applied_index') ?? null;
  const goal = await appliedIndex(await cluster.leader());
  await waitFor(`${nodeId} at ${goal}`, async () => {
    const index = await appliedIndex(nodeId);
    return goal !== null && index !== null && index >= goal ? true : null;
  });
}
