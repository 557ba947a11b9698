/** The README's transcript is what a real cluster prints. UPDATE=1 rewrites it. */
import { deepEqual } from 'node:assert/strict';
import { blocksRunBy, localShell, pageTests } from '../../docs/run-blocks.ts';
import { wordsOf } from '../../transcript/task-shell.ts';
import {
  aBasePort,
  aWorkingDirectory,
  CommandProcess,
  DevProcess,
} from '../helpers/dev-process.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const PAGE = 'README.md';
/** A checksum may happen to have no digit. */
const stable = (text: string) => wordsOf(text.replaceAll(/\b[a-f]{8,}\b/g, '0'));

pageTests(import.meta.url)(PAGE, null, async (owner, runNext) => {
  const cwd = aWorkingDirectory(owner);
  // Without a terminal, --restart-nodes takes the place of the Enter key.
  const args = ['dev', '--json', '--restart-nodes', '--base-port', String(await aBasePort())];
  const dev = await DevProcess.of(owner, new CommandProcess(owner, cwd, args));
  const shell = localShell(owner, cwd, { LEADER_PID: String(dev.leader.pid) });
  const isReadyAgain = async () => {
    await dev.command.written('stderr', /runs again/);
    return (await fetch(`http://${dev.leader.http}/readyz`)).ok || null;
  };
  const printed = await runNext(async (line, exit) => {
    if (line.includes('verify')) await waitFor('the killed node', isReadyAgain);
    // Standard error has progress lines, which depend on timing.
    return shell(`${line} 2>errors || { cat errors; false; }`, exit);
  });
  deepEqual(stable(printed), stable(blocksRunBy(import.meta.url, PAGE)[0]?.body ?? ''));
});
