/** Older versions of the official Java client, its other settings, and the program about transactions. */
import { after, before, suite } from 'node:test';
import { javaLauncher, javaProgram } from '../helpers/foreign-programs.ts';
import { makesTheTour, runsExample, Starts, testWith } from '../helpers/foreign-scenes.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const programs = {
  oldJava: await javaProgram('5.0.5'),
  newJava: await javaProgram('5.2.2'),
  java: await javaLauncher('5.2.2'),
};

suite('versions and settings of the official Java client', {
  concurrency: true,
  timeout: 280_000,
}, () => {
  const starts = new Starts();
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start();
  });
  after(() => cluster.close());

  testWith(programs.java, 'the Java program about transactions sends one and is asked', (java) =>
    starts.inTurn(() =>
      runsExample(cluster, java, 'PayInTransaction.java', [
        /^asked about order-2$/m,
        /^received pay order-1$/m,
        /^received pay order-2$/m,
      ]),
    ),
  );
  testWith(programs.oldJava, 'Java 5.0.5 sends, consumes, retries and stops, with TLS', (java) =>
    makesTheTour(cluster, java, 'tls', starts),
  );
  testWith(programs.newJava, 'Java 5.2.2 does the same with enableSsl(false)', (java) =>
    makesTheTour(cluster, java, 'plaintext', starts),
  );
});
