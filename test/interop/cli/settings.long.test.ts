/** The settings of the cluster, with real processes. */
import { equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { aBasePort, aWorkingDirectory, DevProcess, mqRaft } from '../helpers/dev-process.ts';
import { startProducer } from '../helpers/official-client.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TIMEOUT = { timeout: 170_000 };

test(
  "the founder's values overrule a later file, and a change reaches the gRPC port",
  TIMEOUT,
  () =>
    owning(async (owner) => {
      const cluster = await TestCluster.start({
        nodeCount: 1,
        brokerArgs: ['--retention-hours', '2160'],
      });
      owner.after(() => cluster.close());
      const cwd = aWorkingDirectory(owner);
      const { grpc, raft } = cluster.node('n1');
      const run = async (words: string) => {
        const end = await mqRaft(
          owner,
          cwd,
          ...words.split(' '),
          '--endpoints',
          raft,
          '--timeout',
          '30s',
        );
        equal(end.code, 0, end.stderr);
        return end.stdout;
      };
      const isRecorded = async () =>
        /2160 +cluster/.test(await run('cluster settings get retention-hours'));
      await waitFor('the recorded value', async () => (await isRecorded()) || null);

      await cluster.kill('n1');
      cluster.brokerArgs = ['--retention-hours', '72'];
      await cluster.startNode('n1');
      const warning = '"key":"retention-hours","own":"72","value":"2160"';
      await waitFor('the warning', async () => cluster.logOf('n1').includes(warning) || null);
      equal(await isRecorded(), true);
      await startProducer(owner, grpc, 'created');
      await run('cluster settings set auto-create-topics false');
      await rejects(startProducer(owner, grpc, 'refused'));
      const topics = await run('topic list');
      equal(/created/.test(topics) && !/refused/.test(topics), true, topics);
      match(await run('cluster events'), /cluster settings set\s+auto-create-topics false/);
    }),
);

test('obsolete settings are accepted, and the log says once that each is not needed', TIMEOUT, () =>
  owning(async (owner) => {
    const brokerArgs = ['--fronts', '2', '--classic-repeats', 'drop'];
    const cluster = await TestCluster.start({ nodeCount: 1, brokerArgs });
    owner.after(() => cluster.close());
    const { grpc } = cluster.node('n1');
    await startProducer(owner, grpc, 'orders');
    equal(cluster.logOf('n1').match(/fronts is no longer needed/g)?.length, 1);
    equal(cluster.logOf('n1').match(/classic-repeats is no longer needed/g)?.length, 1);
  }),
);

test('the option of `mq-raft dev` for automatic topics holds at each start', TIMEOUT, () =>
  owning(async (owner) => {
    const cwd = aWorkingDirectory(owner);
    const options = ['--nodes', '1', '--base-port', String(await aBasePort())];
    const first = await DevProcess.start(owner, cwd, ...options);
    equal((await mqRaft(owner, cwd, 'send', 'orders', 'x')).code, 0);
    equal((await first.stopped('SIGTERM')).code, 0);
    await DevProcess.start(owner, cwd, ...options, '--no-auto-create-topics');
    equal((await mqRaft(owner, cwd, 'send', 'other', 'x')).code, 3);
  }),
);
