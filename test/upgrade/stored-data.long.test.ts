/**
 * What each release stored opens whole: a data directory whose log has lost its beginning, and a backup.
 * What this build has added to the directory opens under the last release, until the feature level rises.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import type { DeliveredMessage } from '../../src/protocol/broker-api.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { LAST_RELEASE, RELEASES } from '../compat/releases.ts';
import { readWholeTopic } from '../interop/helpers/audit.ts';
import { aWorkingDirectory, jsonLines, mqRaft } from '../interop/helpers/dev-process.ts';
import {
  closeClients,
  drain,
  INVISIBLE_MS,
  LoadProducer,
  sentMore,
  startProducer,
  startSimpleConsumer,
} from '../interop/helpers/official-client.ts';
import { type Owner, owning } from '../interop/helpers/owner.ts';
import { KEEPS_LITTLE, metricOf, PATIENCE_MS } from '../interop/helpers/small-log.ts';
import { TestCluster, waitFor } from '../interop/helpers/test-cluster.ts';
import { FeatureOperator } from './feature-operator.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const TOPIC = 'kept';
const GROUP = 'half-way';
const LANES = 8;
/** More than the log keeps. After these, the test only waits for retention. */
const FILL_COUNT = 800;
const DRAIN_TIMEOUT_MS = 60_000;

for (const release of RELEASES) {
  const options = { timeout: 290_000, skip: whyNoReleasedProgram(release) };
  suite(`data of ${release.version}`, options, () => {
    test('directory and backup open whole, and the directory opens under the last release', async (t) => {
      const released = releasedProgram(release).binFolder;
      await owning(async (owner) => {
        let binFolder = released;
        const cluster = await TestCluster.start({
          ...KEEPS_LITTLE,
          nodeCount: 1,
          binFolderOf: () => binFolder,
        });
        owner.after(() => cluster.close());
        const cwd = aWorkingDirectory(owner);
        const releasedOperator = new FeatureOperator(owner, cluster, cwd, released);
        await releasedOperator.awaitLevelOf(release);
        const consumed = await fillUntilCut(owner, cluster);
        const before = await readWholeTopic(cluster, TOPIC);
        ok(before.length > 0);
        t.diagnostic(`${before.length} messages kept`);

        const backup = join(cwd, 'backup');
        await releasedOperator.run('backup', backup);

        binFolder = THIS_BUILD;
        await restart(cluster);
        deepEqual(contentOf(await readWholeTopic(cluster, TOPIC)), contentOf(before));
        await groupGoesOn(owner, cluster, before, consumed);

        const restored = await restore(owner, cwd, backup);
        deepEqual(contentOf(await readWholeTopic(restored, TOPIC)), contentOf(before));

        const producer = await startProducer(owner, cluster.nodes[0]!.grpc, TOPIC);
        const added = new LoadProducer(owner, producer, TOPIC, LANES);
        await sentMore(added, 100);
        await added.stop();
        const withNew = await readWholeTopic(cluster, TOPIC);
        equal(withNew.length, before.length + added.sent.length);
        await closeClients(owner);
        binFolder = releasedProgram(LAST_RELEASE).binFolder;
        await restart(cluster);
        deepEqual(contentOf(await readWholeTopic(cluster, TOPIC)), contentOf(withNew));

        binFolder = THIS_BUILD;
        await restart(cluster);
        await new FeatureOperator(owner, cluster, cwd).raise(LAST_RELEASE.level, FEATURE_LEVEL_MAX);
        deepEqual(contentOf(await readWholeTopic(cluster, TOPIC)), contentOf(withNew));
        const log = cluster.logOf(cluster.nodes[0]!.nodeId);
        ok(
          !log.includes('setAside') && !log.includes('damaged'),
          'each program took what it found',
        );
      });
    });
  });
}

/** Sends until the group has removed the beginning of its log. @returns ids that the group has consumed */
async function fillUntilCut(owner: Owner, cluster: TestCluster): Promise<ReadonlySet<string>> {
  const [node] = cluster.nodes;
  const producer = await startProducer(owner, node!.grpc, TOPIC);
  const load = new LoadProducer(owner, producer, TOPIC, LANES, 'x'.repeat(2_000));
  const consumer = await startSimpleConsumer(owner, node!.grpc, TOPIC, GROUP);
  const consumed = new Set<string>();
  await waitFor(
    'the log to lose its beginning',
    async () => {
      if (load.sent.length > FILL_COUNT) load.slow();
      for (const view of await consumer.receive(32, INVISIBLE_MS)) {
        await consumer.ack(view);
        consumed.add(view.messageId);
      }
      return (await metricOf(cluster, node!.nodeId, 'mqraft_log_start_index')) > 1 ? true : null;
    },
    PATIENCE_MS,
  );
  await load.stop();
  deepEqual(load.failures, []);
  await closeClients(owner);
  return consumed;
}

/** Nothing that the group has acknowledged comes again, and it gets the rest. */
async function groupGoesOn(
  owner: Owner,
  cluster: TestCluster,
  kept: readonly DeliveredMessage[],
  consumed: ReadonlySet<string>,
): Promise<void> {
  const consumer = await startSimpleConsumer(owner, cluster.nodes[0]!.grpc, TOPIC, GROUP);
  const rest = kept.map(({ messageId }) => messageId).filter((id) => !consumed.has(id));
  const received = await drain(consumer, new Set(rest), DRAIN_TIMEOUT_MS);
  deepEqual(
    received.filter(({ view }) => consumed.has(view.messageId)),
    [],
  );
  await closeClients(owner);
}

async function restart(cluster: TestCluster): Promise<void> {
  const [node] = cluster.nodes;
  await cluster.kill(node!.nodeId, 'SIGTERM');
  await cluster.startNode(node!.nodeId);
  await cluster.leader();
}

async function restore(owner: Owner, cwd: string, backup: string): Promise<TestCluster> {
  const to = join(cwd, 'restored');
  const cluster = await TestCluster.plan({
    ...KEEPS_LITTLE,
    nodeCount: 1,
    nodePrefix: 'm',
    directoryOf: (nodeId) => join(to, nodeId),
  });
  owner.after(() => cluster.close());
  const [node] = cluster.nodes;
  const member = `${node!.nodeId}=${node!.raft}`;
  const args = ['restore', backup, '--to', to, '--node', member, '-o', 'json'];
  const done = await mqRaft(owner, cwd, ...args);
  equal(done.code, 0, done.stderr);
  await cluster.startNameServer();
  const [line] = jsonLines<{ readonly clusterId: string }>(done.stdout);
  await cluster.startRenamed(node!.nodeId, line!.clusterId);
  await cluster.leader();
  equal((await cluster.metrics(node!.nodeId))?.get('mqraft_deletion_paused'), 1);
  return cluster;
}

/** In the order of their places; how often each was delivered is not its content. */
function contentOf(messages: readonly DeliveredMessage[]): readonly string[] {
  return messages
    .map(({ queueId, queueOffset, messageId, body, tag, keys, userProperties, ...rest }) => {
      const { bornTimestampMs, storeTimestampMs, bornHost } = rest;
      const text = Buffer.from(body).toString('base64');
      const place = `${queueId}`.padStart(4) + `${queueOffset}`.padStart(10);
      const fields = [messageId, tag, keys, userProperties, bornTimestampMs, storeTimestampMs];
      return `${place} ${JSON.stringify([...fields, bornHost, text])}`;
    })
    .sort();
}
