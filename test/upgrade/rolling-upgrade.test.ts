/**
 * A group of the last release becomes a group of this build, node by node, while official clients send and
 * receive; one node goes back to the release and forward again. No send fails, nothing is lost or doubled.
 * If this build has a higher feature level, that rises at the end, and the way back is closed.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ConsumeResult } from 'rocketmq-client-nodejs';
import { EXIT_CODE } from '../../src/base/errors.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { LAST_RELEASE } from '../compat/releases.ts';
import { extent } from '../extent.ts';
import { aWorkingDirectory } from '../interop/helpers/dev-process.ts';
import {
  allReceived,
  closeClients,
  LoadProducer,
  sentMore,
  startProducer,
  startPushConsumer,
} from '../interop/helpers/official-client.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../interop/helpers/owner.ts';
import { everyReplicaHolds } from '../interop/helpers/replica-audit.ts';
import { TestCluster, waitFor } from '../interop/helpers/test-cluster.ts';
import { FeatureOperator } from './feature-operator.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const TOPIC = 'upgraded';
const LANES = 4;
/** The official Node.js client goes elsewhere within it. */
const GRACE_SECONDS = 5;
/** An answer that a stopping node has lost is delivered again after a minute. */
const REDELIVERED_MS_MAX = 100_000;
/** Each restart changes the program of a node. The short run leaves out the way back and the push consumer. */
const RESTARTS = extent(['n1', 'n2', 'n3'], ['n1', 'n2', 'n2', 'n2', 'n3']);

const options = { timeout: 600_000, skip: whyNoReleasedProgram(LAST_RELEASE) };

test(`a rolling upgrade from ${LAST_RELEASE.version} fails no send`, options, async (t) => {
  const { binFolder } = releasedProgram(LAST_RELEASE);
  await owning(async (owner) => {
    const group = await startGroup(owner, binFolder);
    const load = await upgradeUnderLoad(owner, group);
    t.diagnostic(`${load.sent.length} sends, longest gap ${Math.round(load.longestGapMs())} ms`);
    if (LAST_RELEASE.level < FEATURE_LEVEL_MAX) await closeWayBack(group);
    await everyReplicaHolds(group.cluster, TOPIC, load.sent);
  }, LONG_BODY_TIMEOUT_MS);
});

interface Group {
  readonly cluster: TestCluster;
  readonly operator: FeatureOperator;
  /** The nodes that run the release from their next start on. The name server always does. */
  readonly released: Set<string>;
}

async function startGroup(owner: Owner, binFolder: string): Promise<Group> {
  const released = new Set(['n1', 'n2', 'n3']);
  const cluster = await TestCluster.start({
    brokerArgs: ['--stop-grace-seconds', String(GRACE_SECONDS)],
    binFolderOf: (name) => (name === 'namesrv' || released.has(name) ? binFolder : THIS_BUILD),
  });
  owner.after(() => cluster.close());
  const operator = new FeatureOperator(owner, cluster, aWorkingDirectory(owner));
  await operator.awaitLevelOf(LAST_RELEASE);
  return { cluster, operator, released };
}

async function upgradeUnderLoad(owner: Owner, group: Group): Promise<LoadProducer> {
  const { cluster } = group;
  const producer = await startProducer(owner, cluster.nodes[0]!.grpc, TOPIC);
  const load = new LoadProducer(owner, producer, TOPIC, LANES);
  const pushed = extent(false, true) ? await startPushing(owner, cluster) : null;
  await sentMore(load, 100);
  load.slow();
  for (const nodeId of RESTARTS) await changeProgram(group, nodeId, load);
  equal(group.released.size, 0);
  await load.stop();
  deepEqual(
    load.failures.map(({ message }) => message),
    [],
  );
  ok(load.sent.length >= 100 + 40 * RESTARTS.length);
  if (pushed !== null) {
    const hasAll = async () => load.sent.every(({ messageId }) => pushed.has(messageId)) || null;
    await waitFor('the consumer', hasAll, REDELIVERED_MS_MAX);
  }
  await cluster.converged();
  await allReceived(owner, load, cluster, cluster.nodes[0]!.grpc, TOPIC);
  await closeClients(owner);
  return load;
}

/** By a plain SIGTERM. */
async function changeProgram(group: Group, nodeId: string, load: LoadProducer): Promise<void> {
  const { cluster, released } = group;
  if (!released.delete(nodeId)) released.add(nodeId);
  await cluster.kill(nodeId, 'SIGTERM');
  await sentMore(load, 20);
  await cluster.startNode(nodeId);
  await cluster.leader();
  await sentMore(load, 20);
}

/** At the higher level the release stops by itself, and leaves a directory with which this build goes on. */
async function closeWayBack({ cluster, operator, released }: Group): Promise<void> {
  await operator.raise(LAST_RELEASE.level, FEATURE_LEVEL_MAX);
  await cluster.kill('n3', 'SIGTERM');
  released.add('n3');
  // It may end before it is ready.
  await Promise.allSettled([cluster.startNode('n3')]);
  equal(await cluster.exitOf('n3'), EXIT_CODE.programTooOld);
  // It meets the level in the log, or before that the checksums of the derived database.
  const sentence = /requires (an mq-raft of feature level|a newer mq-raft)/;
  await waitFor(`${sentence} in its log`, async () => sentence.test(cluster.logOf('n3')) || null);
  released.delete('n3');
  await cluster.startNode('n3');
  await cluster.converged();
}

async function startPushing(owner: Owner, cluster: TestCluster): Promise<ReadonlySet<string>> {
  const pushed = new Set<string>();
  await startPushConsumer(owner, cluster.nodes[1]!.grpc, TOPIC, 'pushed', ({ messageId }) => {
    pushed.add(messageId);
    return ConsumeResult.SUCCESS;
  });
  return pushed;
}
