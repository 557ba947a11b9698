/** The README's transcript is what a real cluster prints, and its program runs. UPDATE=1 rewrites the transcript. */
import { deepEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { blocksRunBy, localShell, pageTests } from '../../docs/run-blocks.ts';
import { wordsOf } from '../../transcript/task-shell.ts';
import { aBasePort, aWorkingDirectory, DevProcess } from '../helpers/dev-process.ts';
import { startExample } from '../helpers/example.ts';

const PAGE = 'README.md';

pageTests(import.meta.url)(PAGE, null, async (owner, runNext) => {
  const cwd = aWorkingDirectory(owner);
  const dev = await DevProcess.start(owner, cwd, '--base-port', String(await aBasePort()));
  const shell = localShell(owner, cwd, { LEADER_PID: String(dev.leader.pid) });
  // Standard error has progress lines, which depend on timing.
  const printed = await runNext((line, exit) =>
    shell(`${line} 2>errors || { cat errors; false; }`, exit),
  );
  deepEqual(wordsOf(printed), wordsOf(blocksRunBy(import.meta.url, PAGE)[0]?.body ?? ''));

  const endpoints = `${dev.line.nodes[0]!.grpc};${dev.line.nodes[1]!.grpc}`;
  const [, text = ''] = /^```ts\n(.*?)^```$/ms.exec(readFileSync(PAGE, 'utf8')) ?? [];
  const program = startExample(owner, text.replace(/(?<=connect\(')[^']+/, endpoints));
  for (const line of [/^debit 5$/m, /^credit 5$/m]) await program.written('stdout', line);
});
