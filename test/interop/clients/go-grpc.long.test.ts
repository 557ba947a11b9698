/** RocketMQ's 5.x client for Go, against three brokers. */
import { goProgram } from '../helpers/foreign-programs.ts';
import { makesTheTour, outlivesTheLeader, Starts, testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const program = await goProgram();

testWith(program, 'Go sends, consumes, retries and stops, with TLS', (go) =>
  owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    await makesTheTour(cluster, go, 'tls', new Starts());
  }),
);
testWith(
  program,
  'kill -9 of the leader: no send of the Go client fails, nothing is lost or stored twice, all is consumed',
  outlivesTheLeader,
);
