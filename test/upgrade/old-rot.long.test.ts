/** Rot in entries that a start does not read, on a node whose peers run the last release. */
import { equal, match, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { MIB } from '../../src/base/sizes.ts';
import { PhysicalOffset } from '../../src/base/units.ts';
import { RECENT_SIZE_BYTES } from '../../src/raft/limits.ts';
import { LogPaths } from '../../src/store/log/segments/log-paths.ts';
import { LAST_RELEASE } from '../compat/releases.ts';
import { aWorkingDirectory, mqRaft } from '../interop/helpers/dev-process.ts';
import {
  allReceived,
  LoadProducer,
  sentMore,
  startProducer,
} from '../interop/helpers/official-client.ts';
import { owning } from '../interop/helpers/owner.ts';
import { eventsOf } from '../interop/helpers/repair-scene.ts';
import { repairedInPlace } from '../interop/helpers/scrub-scene.ts';
import { TestCluster } from '../interop/helpers/test-cluster.ts';
import { flip } from '../jepsen-like/nemesis/log-files.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const TOPIC = 'old-rot';
const BODY_SIZE_BYTES = 100_000;
/** The scrubber starts, and does not get as far as the damage. */
const SLOW_SCRUB = ['--scrub-rate-bytes', '1024'];

function segmentOf(cluster: TestCluster, nodeId: string): string {
  return new LogPaths(cluster.node(nodeId).directory).segment(PhysicalOffset(3 * MIB));
}

function assertSameSegment(cluster: TestCluster): void {
  ok(readFileSync(segmentOf(cluster, 'n1')).equals(readFileSync(segmentOf(cluster, 'n2'))));
}

/** A consumer of the leader meets the damage. */
async function repairsWhileItLeads(
  cluster: TestCluster,
  run: (...words: string[]) => Promise<string>,
  consume: () => Promise<void>,
) {
  await cluster.kill('n1', 'SIGTERM');
  flip(segmentOf(cluster, 'n1'), MIB / 2, 4);
  await cluster.startNode('n1');
  await cluster.converged();
  if ((await cluster.leader()) !== 'n1') await run('transfer', 'n1', '--yes');
  await consume();
  await repairedInPlace(cluster, 'n1');
  const events = eventsOf(cluster, 'n1');
  ok(events.includes('repair.damage_read') && !events.includes('repair.started'), events.join());
  equal(await cluster.leader(), 'n1');
  match(await run('status'), /n1: 1 place of its log repaired, last 4096 bytes from byte 524288/);
  assertSameSegment(cluster);
}

/** It must apply the damaged entry, and nobody supplies it. */
async function tellsItsNextStart(cluster: TestCluster): Promise<void> {
  const nodeIds = cluster.nodes.map(({ nodeId }) => nodeId);
  await Promise.all(nodeIds.map((nodeId) => cluster.kill(nodeId, 'SIGTERM')));
  flip(segmentOf(cluster, 'n1'), MIB / 2, 4);
  rmSync(join(cluster.node('n1').directory, 'derived'), { recursive: true });
  // It joins its group before it applies, so the start may end either way.
  await Promise.allSettled([cluster.startNode('n1')]);
  equal(await cluster.exitOf('n1'), 76);
  await Promise.all(nodeIds.map((nodeId) => cluster.startNode(nodeId)));
  await cluster.converged();
  ok(eventsOf(cluster, 'n1').includes('repair.done'));
  assertSameSegment(cluster);
}

suite('rot in old entries', { timeout: 290_000, skip: whyNoReleasedProgram(LAST_RELEASE) }, () => {
  test('it is repaired from the release, while running or after exit 76, and the node can be rolled back', async () => {
    const { binFolder } = releasedProgram(LAST_RELEASE);
    await owning(async (owner) => {
      let ownFolder = THIS_BUILD;
      const cluster = await TestCluster.start({
        segmentSizeBytes: MIB,
        brokerArgs: SLOW_SCRUB,
        readyTimeoutMs: 60_000,
        binFolderOf: (name) => (name === 'n1' ? ownFolder : binFolder),
      });
      owner.after(() => cluster.close());
      const { grpc, raft, directory } = cluster.node('n1');
      const producer = await startProducer(owner, grpc, TOPIC);
      const load = new LoadProducer(owner, producer, TOPIC, 4, 'x'.repeat(BODY_SIZE_BYTES));
      await sentMore(load, Math.ceil((RECENT_SIZE_BYTES + 6 * MIB) / BODY_SIZE_BYTES));
      await load.stop();
      await cluster.converged();
      const run = async (...words: string[]) => {
        const said = await mqRaft(owner, aWorkingDirectory(owner), ...words, '--endpoints', raft);
        equal(said.code, 0, said.stdout + said.stderr);
        return said.stdout;
      };
      await repairsWhileItLeads(cluster, run, () => allReceived(owner, load, cluster, grpc, TOPIC));
      await tellsItsNextStart(cluster);

      await cluster.kill('n1', 'SIGTERM');
      ok(existsSync(join(directory, 'scrubbed')));
      for (const folder of [binFolder, THIS_BUILD]) {
        execFileSync(process.execPath, [join(folder, 'mq-raft.js'), 'log', 'verify', directory]);
      }
      ownFolder = binFolder;
      await cluster.startNode('n1');
      await cluster.converged();
    });
  });
});
