/** However `mq-raft dev` ends, no process stays behind. */
import { equal, match, notEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import {
  aBasePort,
  aWorkingDirectory,
  BELOW_NPM,
  CommandProcess,
  DevProcess,
  gone,
  killIfAlive,
  mqRaft,
} from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';

suite('the end of a local cluster', { timeout: 120_000 }, () => {
  test('kill -9 of `mq-raft dev` itself leaves no process behind, and the next start works', async () => {
    await owning(async (owner) => {
      const cwd = aWorkingDirectory(owner);
      const nodes = ['--nodes', '1', '--base-port', String(await aBasePort())];
      const dev = await DevProcess.start(owner, cwd, ...nodes);
      equal((await mqRaft(owner, cwd, 'send', 'orders', 'kept')).code, 0);
      dev.command.kill('SIGKILL');
      await gone(dev.pids);
      const again = await DevProcess.start(owner, cwd);
      equal(again.line.nodes.length, 1, 'the directory knows the number of its nodes');
      const received = await mqRaft(owner, cwd, 'consume', 'orders', '--group', 'g', '--max', '1');
      match(received.stdout, /kept/);
    });
  });

  test('stops when the shell between npm and it is killed', async () => {
    await owning(async (owner) => {
      const cwd = aWorkingDirectory(owner);
      const args = ['dev', '--json', '--nodes', '1', '--base-port', String(await aBasePort())];
      const shell = new CommandProcess(owner, cwd, args, BELOW_NPM);
      const dev = await DevProcess.of(owner, shell);
      const supervisor = supervisorOf(cwd);
      notEqual(supervisor, shell.pid);
      owner.after(async () => killIfAlive(supervisor));
      shell.kill('SIGTERM');
      await gone([...dev.pids, supervisor]);
    });
  });

  test('takes the Ctrl-C of the terminal and its copy by npm for one', async () => {
    await owning(async (owner) => {
      const cwd = aWorkingDirectory(owner);
      const nodes = ['--nodes', '1', '--base-port', String(await aBasePort())];
      const dev = await DevProcess.start(owner, cwd, ...nodes);
      // Two different ones: of two equal ones the system may make one by itself.
      dev.command.kill('SIGINT');
      dev.command.kill('SIGTERM');
      const end = await dev.command.end();
      equal(end.code, 0, end.stderr);
      await gone(dev.pids);
    });
  });
});

function supervisorOf(cwd: string): number {
  const text = readFileSync(join(cwd, '.mq-raft', 'dev.json'), 'utf8');
  return (JSON.parse(text) as { pid: number }).pid;
}
