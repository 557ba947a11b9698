/** Official Java clients with default settings start, one after another, without one failure. */
import { after, before, suite } from 'node:test';
import { javaLauncher } from '../helpers/foreign-programs.ts';
import { runsExample, testWith } from '../helpers/foreign-scenes.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const START_COUNT = 10;
const launchers = { '5.0.5': await javaLauncher('5.0.5'), '5.2.2': await javaLauncher('5.2.2') };

suite('twenty starts', { timeout: 280_000 }, () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(() => cluster.close());

  for (const [version, launcher] of Object.entries(launchers)) {
    testWith(launcher, `Java ${version} starts ${START_COUNT} times in a row`, async (java) => {
      for (let start = 0; start < START_COUNT; start++) {
        await runsExample(cluster, java, 'HelloMessages.java', [/^sent /m, /^received 你好/m]);
      }
    });
  }
});
