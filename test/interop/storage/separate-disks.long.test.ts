/** A real broker with its derived state outside its data directory, on another file system where there is one. */
import { equal, match, rejects } from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { EXIT_CODE } from '../../../src/base/errors.ts';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

test(
  'a node moves its derived state to a second disk, and outlives that disk',
  { timeout: 300_000 },
  () =>
    owning(async (owner) => {
      const second = mkdtempSync(`${existsSync('/dev/shm') ? '/dev/shm' : tmpdir()}/mq-raft-`);
      owner.after(async () => rmSync(second, { recursive: true }));
      const cluster = await TestCluster.start({ nodeCount: 1 });
      owner.after(() => cluster.close());
      const { directory, raft } = cluster.node('n1');
      const cwd = aWorkingDirectory(owner);
      const run = async (...args: readonly string[]): Promise<string> => {
        const { code, stderr, stdout } = await mqRaft(owner, cwd, ...args);
        equal(code, 0, stderr);
        return stdout;
      };
      const ask = (...args: readonly string[]) => run(...args, '--endpoints', raft);
      await ask('send', 'orders', 'a payment', '--key', 'K');
      await cluster.kill('n1');
      rmSync(`${directory}/derived`, { recursive: true });
      cluster.brokerArgs = ['--derived-dir', second];
      await cluster.startNode('n1');
      await ask('verify');
      equal(existsSync(`${directory}/derived`), false);

      const folder = `${second}/${readdirSync(second)[0]}`;
      // A directory in its place makes the probe's write fail.
      rmSync(`${folder}/probe`, { force: true });
      mkdirSync(`${folder}/probe`);
      equal(await cluster.exitOf('n1'), EXIT_CODE.diskFailed);
      renameSync(folder, `${second}/foreign`);
      await rejects(cluster.startNode('n1'));
      equal(await cluster.exitOf('n1'), EXIT_CODE.badConfiguration);
      match(await run('log', 'info', directory), /not\s+mounted/);

      rmSync(`${directory}/derived-link`);
      await cluster.startNode('n1');
      match(await ask('message', 'find', 'K'), /a payment/);
    }, LONG_BODY_TIMEOUT_MS),
);
