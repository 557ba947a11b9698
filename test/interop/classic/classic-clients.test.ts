/** RocketMQ's classic Java client, of versions 4 and 5, with default settings against name server and three brokers. */
import { after, before, suite } from 'node:test';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { meetsTheOtherPort, Starts, testWith } from '../helpers/foreign-scenes.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const programs = [await classicJavaProgram('4.9.8'), await classicJavaProgram('5.5.0')];

suite('clients of the classic protocol', { concurrency: true, timeout: 280_000 }, () => {
  const starts = new Starts();
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(() => cluster.close());

  for (const [at, program] of programs.entries()) {
    const security = at === 0 ? 'plaintext' : 'tls';
    testWith(program, `sends, pushes and pulls, with ${security}`, (java) =>
      meetsTheOtherPort(cluster, java, security, starts),
    );
  }
});
