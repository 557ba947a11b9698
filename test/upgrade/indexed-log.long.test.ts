/** A log with old entries goes from a release to this build, back to the last release, and forward again. Releases before 0.3.0 know no index files. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { KIB, MIB } from '../../src/base/sizes.ts';
import { LAST_RELEASE, RELEASES } from '../compat/releases.ts';
import { aWorkingDirectory } from '../interop/helpers/dev-process.ts';
import { owning } from '../interop/helpers/owner.ts';
import { TestCluster } from '../interop/helpers/test-cluster.ts';
import { FeatureOperator } from './feature-operator.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const SEGMENT_SIZE_BYTES = 16 * MIB;
const BODY = 'x'.repeat(32 * KIB);
/** About 25 MiB: more than a start reads. */
const ROUND_COUNT = 800;

for (const release of RELEASES) {
  const options = { timeout: 240_000, skip: whyNoReleasedProgram(release) };
  suite(`a large log of ${release.version}`, options, () => {
    test('is indexed by this build, opened by the last release, and keeps every message', async () => {
      await owning(async (owner) => {
        let { binFolder } = releasedProgram(release);
        const cluster = await TestCluster.start({
          nodeCount: 1,
          segmentSizeBytes: SEGMENT_SIZE_BYTES,
          binFolderOf: () => binFolder,
        });
        owner.after(() => cluster.close());
        const cwd = aWorkingDirectory(owner);
        const operator = new FeatureOperator(owner, cluster, cwd);
        const indexCount = () =>
          readdirSync(join(cluster.node('n1').directory, 'data')).filter((name) =>
            name.endsWith('.index'),
          ).length;
        const counts: number[] = [];
        for (const next of [
          THIS_BUILD,
          releasedProgram(LAST_RELEASE).binFolder,
          THIS_BUILD,
          THIS_BUILD,
        ]) {
          await new FeatureOperator(owner, cluster, cwd, binFolder).run(
            'send',
            'orders',
            BODY,
            '--count',
            String(ROUND_COUNT),
          );
          await cluster.kill('n1', counts.length % 2 === 0 ? 'SIGTERM' : 'SIGKILL');
          binFolder = next;
          await cluster.startNode('n1');
          await cluster.leader();
          counts.push(indexCount());
        }
        deepEqual(counts, counts.toSorted());
        ok(counts[0]! >= 1 && counts[3]! >= 5, `index files: ${counts}`);
        const words = ['consume', 'orders', '--group', 'billing', '--max', String(4 * ROUND_COUNT)];
        const messages = await operator.lines<{ messageId: string; body: string }>(...words);
        equal(new Set(messages.map(({ messageId }) => messageId)).size, 4 * ROUND_COUNT);
        ok(messages.every(({ body }) => body.startsWith(BODY)));
      });
    });
  });
}
