/** RocketMQ's C++ client, as the Python package `rocketmq` ships it, against name server and three brokers. */
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicCppProgram } from '../helpers/foreign-programs.ts';
import { meetsTheOtherPort, Starts, sentMore, testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

const CONSUMED_TIMEOUT_MS = 80_000;

const cpp = await classicCppProgram();

testWith(cpp, 'the C++ client sends, consumes and retries', (program) =>
  owning(async (owner) => {
    const cluster = await TestCluster.start();
    owner.after(() => cluster.close());
    await meetsTheOtherPort(cluster, program, 'plaintext', new Starts());
  }),
);

// All retries of a send can go to the dead node, and a repeated send gets a new id: failures and duplicates are counted.
testWith(
  cpp,
  'kill -9 of the leader: every acknowledged message of the C++ client is consumed',
  (program, t) =>
    owning(async (owner) => {
      const cluster = await TestCluster.start();
      owner.after(() => cluster.close());
      const options = { mode: 'load', security: 'plaintext', topic: 'load' } as const;
      const client = new ForeignClient(owner, program, {
        ...options,
        endpoints: cluster.nameServer,
      });
      await sentMore(client, 50);
      await cluster.kill(await cluster.leader());
      await sentMore(client, 200);
      await client.stopSending();
      const { failures, received, sent } = client;
      const isConsumed = () => {
        const bodies = new Map(received.map(({ messageId, body }) => [messageId, body]));
        return [...sent].every(([messageId, body]) => bodies.get(messageId) === body);
      };
      await client.until('every acknowledged message', isConsumed, CONSUMED_TIMEOUT_MS);
      await client.ended();
      t.diagnostic(`${sent.size} sent, ${failures.length} failed, ${received.length} received`);
    }),
);
