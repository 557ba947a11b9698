/**
 * A group of the released program becomes a group of this build, node by node, while official clients send and
 * receive; one node goes back to the released program and forward again. No send fails, nothing is lost or doubled.
 * At the end the feature level rises, and the way back is closed.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { EXIT_CODE } from '../../src/base/errors.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/tables/feature-levels.ts';
import { extent } from '../extent.ts';
import { aWorkingDirectory } from '../interop/dev-process.ts';
import {
  allReceived,
  closeClients,
  LoadProducer,
  sentMore,
  startProducer,
  startPushConsumer,
} from '../interop/official-client.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../interop/owner.ts';
import { everyReplicaHolds } from '../interop/replica-audit.ts';
import { TestCluster, waitFor } from '../interop/test-cluster.ts';
import { FeatureOperator } from './feature-operator.ts';
import { releasedProgram, whyNoReleasedProgram } from './released-program.ts';

const TOPIC = 'upgraded';
const LANES = 4;
/** The official Node.js client goes elsewhere within it. */
const GRACE_SECONDS = 5;
/** An answer that a stopping node has lost is delivered again after a minute. */
const REDELIVERED_MS_MAX = 100_000;
/** Each restart changes the program of a node. The short run leaves out the way back and the push consumer. */
const RESTARTS = extent(['n1', 'n2', 'n3'], ['n1', 'n2', 'n2', 'n2', 'n3']);

suite('a rolling upgrade', { timeout: 600_000, skip: whyNoReleasedProgram() }, () => {
  test('from the released program to this one: no send fails', async (t) => {
    const { binFolder } = releasedProgram();
    await owning(async (owner) => {
      const isReleased = new Set(['n1', 'n2', 'n3', 'namesrv']);
      const thisBuild = new URL('../../src/bin/', import.meta.url).pathname;
      const cluster = await TestCluster.start({
        brokerArgs: ['--stop-grace-seconds', String(GRACE_SECONDS)],
        binFolderOf: (name) => (isReleased.has(name) ? binFolder : thisBuild),
      });
      owner.after(() => cluster.close());
      const producer = await startProducer(owner, cluster.nodes[0]!.grpc, TOPIC);
      const load = new LoadProducer(owner, producer, TOPIC, LANES);
      const pushed = extent(false, true) ? await startPushing(owner, cluster) : null;
      await sentMore(load, 100);
      load.slow();
      for (const nodeId of RESTARTS) {
        if (!isReleased.delete(nodeId)) isReleased.add(nodeId);
        // By now this producer uses n3 alone, and the released program may exit before its retries arrive. Clearing
        // the nodes that it avoids stands for the restart that docs/compatibility.md advises.
        if (nodeId === 'n3') Reflect.get(producer, 'isolated').clear();
        await cluster.kill(nodeId, 'SIGTERM');
        await sentMore(load, 20);
        await cluster.startNode(nodeId);
        await cluster.leader();
        await sentMore(load, 20);
      }
      deepEqual([...isReleased], ['namesrv']);
      await load.stop();
      t.diagnostic(`${load.sent.length} sends, longest gap ${Math.round(load.longestGapMs())} ms`);
      deepEqual(
        load.failures.map(({ message }) => message),
        [],
      );
      ok(load.sent.length >= 100 + 40 * RESTARTS.length);
      if (pushed !== null) {
        const hasAll = async () =>
          load.sent.every(({ messageId }) => pushed.has(messageId)) || null;
        await waitFor('the consumer', hasAll, REDELIVERED_MS_MAX);
      }
      await cluster.converged();
      await allReceived(owner, load, cluster, cluster.nodes[0]!.grpc, TOPIC);
      await closeClients(owner);
      await raiseLevel(owner, cluster);
      isReleased.add('n3');
      await releasedNodeStops(cluster, 'n3');
      isReleased.delete('n3');
      await cluster.startNode('n3');
      await cluster.converged();
      await everyReplicaHolds(cluster, TOPIC, load.sent);
    }, LONG_BODY_TIMEOUT_MS);
  });
});

/** And writes what takes it. */
async function raiseLevel(owner: Owner, cluster: TestCluster): Promise<void> {
  const operator = new FeatureOperator(owner, cluster, aWorkingDirectory(owner));
  await operator.shows(1, FEATURE_LEVEL_MAX);
  await operator.finalize(FEATURE_LEVEL_MAX);
  await operator.shows(FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX);
  await cluster.kill('n3', 'SIGTERM');
  await operator.run('consume', TOPIC, '--group', 'later', '--max', '1');
}

/** It knows no levels: what it cannot read is damage to it, and it changes nothing. */
async function releasedNodeStops(cluster: TestCluster, nodeId: string): Promise<void> {
  // It may end before it is ready.
  await Promise.allSettled([cluster.startNode(nodeId)]);
  equal(await cluster.exitOf(nodeId), EXIT_CODE.logDamaged);
  ok(cluster.logOf(nodeId).includes('Command record: body checksum'));
}

async function startPushing(owner: Owner, cluster: TestCluster): Promise<ReadonlySet<string>> {
  const pushed = new Set<string>();
  await startPushConsumer(owner, cluster.nodes[1]!.grpc, TOPIC, 'pushed', ({ messageId }) => {
    pushed.add(messageId);
    return ConsumeResult.SUCCESS;
  });
  return pushed;
}
