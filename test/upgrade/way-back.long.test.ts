/** A node goes back to the program before as long as the feature level is not raised, and is refused from then on. */
import { match, rejects } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { EXIT_CODE } from '../../src/base/errors.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { aWorkingDirectory } from '../interop/helpers/dev-process.ts';
import { owning } from '../interop/helpers/owner.ts';
import { TestCluster } from '../interop/helpers/test-cluster.ts';
import { FeatureOperator } from './feature-operator.ts';
import { NEXT_LEVEL, nextProgram } from './next-program.ts';
import { THIS_BUILD } from './released-program.ts';

suite('the way back from the next release', { timeout: 120_000 }, () => {
  test('is open before its feature level is in force, and then closed with exit code 84', async () => {
    await owning(async (owner) => {
      const next = nextProgram(owner);
      let binFolder = THIS_BUILD;
      const cluster = await TestCluster.start({ nodeCount: 1, binFolderOf: () => binFolder });
      owner.after(() => cluster.close());
      const restart = async (program: string): Promise<void> => {
        binFolder = program;
        await cluster.kill('n1', 'SIGTERM');
        await cluster.startNode('n1');
        await cluster.leader();
      };
      const operator = new FeatureOperator(owner, cluster, aWorkingDirectory(owner));
      // With a message stored, nothing raises the level before ten minutes have passed.
      await operator.run('send', 'orders', 'hello');
      await operator.shows(FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX);
      await restart(next);
      await operator.shows(FEATURE_LEVEL_MAX, NEXT_LEVEL);
      await restart(THIS_BUILD);
      await restart(next);

      await operator.finalize(NEXT_LEVEL);
      await operator.shows(NEXT_LEVEL, NEXT_LEVEL);
      await rejects(restart(THIS_BUILD), new RegExp(`exited with ${EXIT_CODE.programTooOld}`));
      match(
        cluster.logOf('n1'),
        /does not know the feature level of the broker group: it requires an mq-raft of feature level \d+\. Nothing is damaged/,
      );
      await restart(next);
      await operator.run('consume', 'orders', '--group', 'billing', '--max', '1');
    });
  });
});
