/** Directories that must not count as copies, although much around them has changed. */
import { deepEqual, doesNotMatch, equal } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { LAST_RELEASE } from '../../compat/releases.ts';
import { FeatureOperator } from '../../upgrade/feature-operator.ts';
import {
  releasedProgram,
  THIS_BUILD,
  whyNoReleasedProgram,
} from '../../upgrade/released-program.ts';
import { CONTAINER, whyNoContainers } from '../helpers/containers.ts';
import { aWorkingDirectory } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const sourceOf = (path: string) => new URL(`../../../src/${path}.js`, import.meta.url).href;

/** Opens the mark as a start does, and ends without closing it. */
const START = `
  const { CopyMark } = await import('${sourceOf('node/broker/storage/copy-mark')}');
  const { NodeDisk } = await import('${sourceOf('io/node/disk/node-disk')}');
  const clock = { monotonicMs: () => 0, setTimer: () => ({ cancel() {} }) };
  const logger = { info() {}, warn() {} };
  const mark = await CopyMark.open({ disk: new NodeDisk(), directory: process.argv[1], clock, logger });
  console.log(mark.isCopy);`;

test(
  'a volume is no copy, wherever each new container mounts it',
  { skip: whyNoContainers() ?? false },
  () =>
    owning(async (owner) => {
      const folder = aWorkingDirectory(owner);
      for (const name of ['volume', 'first', 'second']) mkdirSync(join(folder, name));
      const isCopyAt = (volume: string, place: string): string => {
        const script = 'mount --bind "$1" "$2" && exec "$3" --input-type=module -e "$4" "$2"';
        const words = [volume, place, process.execPath, START];
        const command = [...CONTAINER, 'sh', '-c', script, 'sh', ...words];
        return execFileSync('unshare', command, { cwd: folder, encoding: 'utf8' }).trim();
      };
      const starts = ['first', 'first', 'second', 'volume'].map((place) =>
        isCopyAt('volume', place),
      );
      deepEqual(starts, ['false', 'false', 'false', 'false']);
      cpSync(join(folder, 'volume'), join(folder, 'copy'), { recursive: true });
      equal(isCopyAt('copy', 'first'), 'true');
    }),
);

test(
  'directories that the last release has reopened are no copies',
  { skip: whyNoReleasedProgram(), timeout: 170_000 },
  () =>
    owning(async (owner) => {
      const released = releasedProgram().binFolder;
      let binFolder = released;
      const cluster = await TestCluster.start({ binFolderOf: () => binFolder });
      owner.after(() => cluster.close());
      // A broker group that has no level yet is new, and would take the highest of this build.
      const operator = new FeatureOperator(owner, cluster, aWorkingDirectory(owner), released);
      await operator.awaitLevelOf(LAST_RELEASE);
      await cluster.converged();
      // Without the third node, a copy would elect nobody, and the feature level stays.
      await cluster.kill('n3');
      const pair = ['n1', 'n2'];
      for (const [at, next] of [THIS_BUILD, released, THIS_BUILD].entries()) {
        binFolder = next;
        for (const nodeId of pair) await cluster.kill(nodeId, at === 1 ? 'SIGTERM' : 'SIGKILL');
        await Promise.all(pair.map((nodeId) => cluster.startNode(nodeId)));
        await cluster.leader();
      }
      for (const nodeId of pair) doesNotMatch(cluster.logOf(nodeId), /directory\.copied/);
    }),
);
