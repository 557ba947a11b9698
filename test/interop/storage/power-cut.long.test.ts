/** Real power cuts under load, of one node and of two. */
import { deepEqual, equal } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { skipPowerCut, startCuttableCluster } from '../helpers/cuttable-cluster.ts';
import { allReceived, LoadProducer, sentMore, startProducer } from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { everyReplicaHolds } from '../helpers/replica-audit.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const LANES = 16;

suite('power cut of some under load', { timeout: 290_000, skip: skipPowerCut }, () => {
  test('of the leader: the others go on, it comes back and catches up, nothing is lost', async (t) => {
    await owning(async (owner) => {
      const { cluster, cut } = await startCuttableCluster(owner);
      const leader = await cluster.leader();
      const survivor = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!;
      const producer = await startProducer(owner, survivor.grpc, 'power-one');
      const load = new LoadProducer(owner, producer, 'power-one', LANES);
      await sentMore(load, 300);
      await cut([leader]);
      await sentMore(load, 200);
      await cluster.startNode(leader);
      await sentMore(load, 100);
      await load.stop();
      await cluster.converged();
      t.diagnostic(`${load.sent.length} acknowledged`);
      deepEqual(load.failures, []);
      await allReceived(owner, load, cluster, survivor.grpc, 'power-one');
      await everyReplicaHolds(cluster, 'power-one', load.sent);
    });
  });

  test('of the leader and a follower at once: nothing is served, they come back, nothing is lost', async (t) => {
    await owning(async (owner) => {
      const { cluster, cut } = await startCuttableCluster(owner);
      const leader = await cluster.leader();
      const [follower, left] = cluster.nodes.filter(({ nodeId }) => nodeId !== leader);
      const both = [leader, follower!.nodeId];
      const producer = await startProducer(owner, left!.grpc, 'power-two');
      const load = new LoadProducer(owner, producer, 'power-two', LANES);
      await sentMore(load, 300);
      await cut(both);
      await waitFor('the one that is left to stop following', async () => {
        const metrics = await cluster.metrics(left!.nodeId);
        return metrics?.get('mqraft_raft_role{role="follower"}') === 0 ? true : null;
      });
      const acknowledged = load.sent.length;
      await waitFor('sends to fail', async () => (load.failures.length >= LANES ? true : null));
      equal(load.sent.length, acknowledged, 'one of three acknowledges nothing');
      await Promise.all(both.map((nodeId) => cluster.startNode(nodeId)));
      await cluster.leader();
      await sentMore(load, 100);
      await load.stop();
      await cluster.converged();
      t.diagnostic(`${load.sent.length} acknowledged, ${load.failures.length} sends failed`);
      await allReceived(owner, load, cluster, left!.grpc, 'power-two');
      await everyReplicaHolds(cluster, 'power-two', load.sent);
    });
  });
});
