/** A backup is restored beside the live group, at the same name server, while a classic producer sends. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { readWholeTopic } from '../helpers/audit.ts';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { ForeignClient } from '../helpers/foreign-client.ts';
import { classicJavaProgram } from '../helpers/foreign-programs.ts';
import { testWith } from '../helpers/foreign-scenes.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const TOPIC = 'drilled';
const SEND_COUNT = 20;
const SENDS_TIMEOUT_MS = 60_000;
const SEGMENT_SIZE_BYTES = 4 * 1024 * 1024;

testWith(
  await classicJavaProgram('5.5.0'),
  'a restore drill takes no live traffic, stays paused, and takes over only when it is chosen',
  (program) =>
    owning(async (owner) => {
      const cwd = aWorkingDirectory(owner);
      const size = { nodeCount: 1, segmentSizeBytes: SEGMENT_SIZE_BYTES } as const;
      const live = await TestCluster.start(size);
      owner.after(() => live.close());
      const { nameServer } = live;
      const directoryOf = (nodeId: string) => join(cwd, 'copy', nodeId);
      const copy = await TestCluster.plan({ ...size, nameServer, nodePrefix: 'm', directoryOf });
      owner.after(() => copy.close());
      const at = async ({ nodes }: TestCluster, code: number, ...words: readonly string[]) => {
        const end = await mqRaft(owner, cwd, ...words, '--endpoints', nodes[0]!.raft);
        equal(end.code, code, end.stdout + end.stderr);
        return end.stdout.replace(/\s+/g, ' ');
      };
      const gauge = (cluster: TestCluster, name: string, value: number) =>
        waitFor(`${name} to be ${value}`, async () =>
          (await cluster.metrics(cluster.nodes[0]!.nodeId))?.get(name) === value ? true : null,
        );
      const served = async () => {
        const { stdout } = await mqRaft(
          owner,
          cwd,
          'status',
          '--namesrv',
          nameServer,
          '-o',
          'json',
        );
        const { groups = [] } = JSON.parse(stdout || '{}') as { groups?: { cluster: string }[] };
        return groups.map(({ cluster }) => cluster).join();
      };

      await at(live, 0, 'topic', 'create', TOPIC);
      await at(live, 0, 'backup', 'backup');
      const members = `m1=${copy.nodes[0]!.raft}`;
      const words = ['--to', 'copy', '--node', members, '--cluster-id', 'drill', '--paused'];
      await at(live, 0, 'restore', 'backup', ...words);
      await copy.startRenamed('m1', 'drill');
      await copy.leader();
      await gauge(copy, 'mqraft_namesrv_refusing', 1);
      await waitFor('both to log the refusal', async () => {
        const logs = [live.logOf('namesrv'), copy.logOf('m1')];
        return logs.every((log) => log.includes('namesrv.history_refused')) || null;
      });
      // A new topic makes the live group register at once.
      await at(live, 0, 'topic', 'create', 'another');
      await gauge(live, 'mqraft_namesrv_contested', 1);
      match(await at(live, 0, 'status'), /refuses broker-a of drill/);
      match(await at(copy, 8, 'check'), /--serve-only broker-a=drill.*mq-raft resume/);

      const options = { mode: 'load', security: 'plaintext', topic: TOPIC } as const;
      const client = new ForeignClient(owner, program, { ...options, endpoints: nameServer });
      await client.until('some sends', () => client.sent.size >= SEND_COUNT, SENDS_TIMEOUT_MS);
      await client.stopSending();
      await client.kill();
      deepEqual(client.failures, []);
      const stored = new Set((await readWholeTopic(live, TOPIC)).map(({ messageId }) => messageId));
      ok([...client.sent.keys()].every((messageId) => stored.has(messageId)));
      equal(await served(), 'test');

      await copy.kill('m1');
      await copy.startRenamed('m1', 'drill');
      await copy.leader();
      match(await at(copy, 0, 'status'), /transaction checks wait, until: mq-raft resume/);
      await live.kill('namesrv');
      await live.startNameServer(['--serve-only', 'broker-a=drill']);
      await waitFor('the copy to be served', async () => (await served()) === 'drill' || null);
      deepEqual(await readWholeTopic(copy, TOPIC), []);

      await at(copy, 0, 'resume', '--keep-messages');
      await gauge(copy, 'mqraft_timers_paused', 0);
      await gauge(copy, 'mqraft_deletion_paused', 1);
      await at(copy, 0, 'resume');
      await gauge(copy, 'mqraft_deletion_paused', 0);
    }),
);
