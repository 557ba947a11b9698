/** Two broker groups of 0.2.0 with access enforced get one catalogue, and a third group joins it. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { RELEASES } from '../compat/releases.ts';
import { aWorkingDirectory, CommandProcess, mqRaft } from '../interop/helpers/dev-process.ts';
import { owning } from '../interop/helpers/owner.ts';
import { TestCluster, waitFor } from '../interop/helpers/test-cluster.ts';
import { releasedProgram, THIS_BUILD, whyNoReleasedProgram } from './released-program.ts';

const RELEASE = RELEASES[1]!;
const options = { timeout: 170_000, skip: whyNoReleasedProgram(RELEASE) };

test('groups of 0.2.0 keep what they have, and are told where they differ', options, () =>
  owning(async (owner) => {
    const cwd = aWorkingDirectory(owner);
    const key = join(cwd, 'access.key');
    writeFileSync(key, '0123456789abcdef'.repeat(4), { mode: 0o600 });
    const old = releasedProgram(RELEASE).binFolder;
    let binFolder = old;
    const start = async (groupId: string, nameServer?: string) => {
      const group = await TestCluster.plan({
        nodeCount: 1,
        groupId,
        brokerArgs: ['--access-mode', 'enforce', '--access-key-file', key],
        binFolderOf: () => binFolder,
        ...(nameServer !== undefined && { nameServer }),
      });
      owner.after(() => group.close());
      if (nameServer === undefined) await group.startNameServer();
      await group.startNode('n1');
      return group;
    };
    const a = await start('broker-a');
    const b = await start('broker-b', a.nameServer);
    const argsOf = (line: string, at?: TestCluster) => [
      ...line.split(' '),
      ...(at ? ['--endpoints', at.node('n1').raft] : ['--namesrv', a.nameServer]),
      ...['--credentials', key],
    ];
    const runOld = async (line: string, at?: TestCluster) => {
      const launcher = [process.execPath, join(old, 'mq-raft.js')] as const;
      const end = await new CommandProcess(owner, cwd, argsOf(line, at), launcher).end();
      equal(end.code, 0, `${line}: ${end.stderr}`);
    };
    const run = async (line: string, at?: TestCluster, code = 0) => {
      const end = await mqRaft(owner, cwd, ...argsOf(line, at));
      equal(end.code, code, `${line}: ${end.stdout}${end.stderr}`);
      return end.stdout + end.stderr;
    };
    const shows = (pattern: RegExp) =>
      waitFor(`${pattern}`, async () => (pattern.test(await run('catalogue show')) ? true : null));

    for (const group of [a, b]) await runOld('cluster features --finalize 2 --yes', group);
    await runOld('user add shop', a);
    await runOld('topic create orders --queues 2', a);
    await runOld('topic create orders --queues 4', b);
    await runOld('send orders kept', b);
    binFolder = THIS_BUILD;
    for (const group of [a, b]) await group.kill('n1', 'SIGTERM');
    await a.kill('namesrv', 'SIGTERM');
    await a.startNameServer();
    for (const group of [a, b]) {
      await group.startNode('n1');
      await waitFor(
        'the migration',
        async () => (await fetch(`http://${group.node('n1').http}/readyz`)).ok || null,
      );
    }
    await shows(/broker-b follows broker-a/);
    const shown = await run('catalogue show');
    match(shown, /topic orders: queue count 4 \(catalogue: 2\)/);
    match(shown, /user shop: only in the catalogue/);
    match((await mqRaft(owner, cwd, ...argsOf('check'))).stdout, /differ from the catalogue: 2/);
    await run('catalogue settle topic orders --from broker-b');
    await run('user rotate shop');
    await run('topic create refunds --queues 2');
    await run('user add till');

    const c = await start('broker-c', a.nameServer);
    await shows(/broker-c follows broker-a/);
    match(await run('user list', c), /shop.*till/s);
    await run('cluster require --access-mode enforce --yes', a);
    for (const group of [b, c]) {
      const isRequired = async () =>
        /access-mode enforce/.test(await run('cluster require', group));
      await waitFor('the requirement', async () => (await isRequired()) || null);
    }
    const { groups } = JSON.parse(await run('catalogue show -o json'));
    deepEqual(
      groups.flatMap(({ differences }: { differences: unknown[] }) => differences),
      [],
    );
    match(await run('consume orders --group billing --max 1'), /kept/);

    await c.kill('n1', 'SIGTERM');
    match(await run('user delete till --timeout 3s', undefined, 7), /till is deleted/);
    await c.startNode('n1');
    await waitFor('the copy', async () => (/till/.test(await run('user list', c)) ? null : true));
  }),
);
