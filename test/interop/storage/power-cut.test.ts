/** A real power cut of all nodes under load: what was acknowledged is still there. */
import { equal } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { extent } from '../../extent.ts';
import { NODE_IDS, skipPowerCut, startCuttableCluster } from '../helpers/cuttable-cluster.ts';
import { allReceived, LoadProducer, sentMore, startProducer } from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { everyReplicaHolds } from '../helpers/replica-audit.ts';

const LANES = 16;

suite('power cut under load', { timeout: 290_000, skip: skipPowerCut }, () => {
  test('of all three at once: everything acknowledged is there after the restart', async (t) => {
    await owning(async (owner) => {
      const { cluster, cut } = await startCuttableCluster(owner);
      const producer = await startProducer(owner, cluster.nodes[0]!.grpc, 'power-all');
      const load = new LoadProducer(owner, producer, 'power-all', LANES);
      await sentMore(load, extent(200, 500));
      await cut(NODE_IDS);
      await Promise.all(NODE_IDS.map((nodeId) => cluster.startNode(nodeId)));
      await cluster.leader();
      await sentMore(load, 100);
      await load.stop();
      await cluster.converged();
      t.diagnostic(`${load.sent.length} acknowledged, ${load.failures.length} sends failed`);
      equal(
        cluster.nodes.every(({ nodeId }) => cluster.isRunning(nodeId)),
        true,
      );
      await allReceived(owner, load, cluster, cluster.nodes[0]!.grpc, 'power-all');
      await everyReplicaHolds(cluster, 'power-all', load.sent);
    });
  });
});
