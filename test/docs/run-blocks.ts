/** Runs the command blocks of a page. With UPDATE=1, transcripts are rewritten with the real output. */
import { equal, ok } from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { aWorkingDirectory, CommandProcess } from '../interop/helpers/dev-process.ts';
import { LONG_BODY_TIMEOUT_MS, type Owner, owning } from '../interop/helpers/owner.ts';
import { launcherOf } from '../interop/helpers/site.ts';
import { type CommandBlock, commandBlocksOf } from './pages.ts';

/** Runs a line and checks its exit code. @returns its output */
export type Shell = (line: string, exit?: number) => Promise<string>;

/** A shell on this machine, with `mq-raft` on its path and no other variables than the given ones. */
export function localShell(owner: Owner, cwd: string, variables: NodeJS.ProcessEnv = {}): Shell {
  const bin = join(aWorkingDirectory(owner), 'bin');
  mkdirSync(bin);
  writeFileSync(join(bin, 'mq-raft'), launcherOf('mq-raft'), { mode: 0o755 });
  const all = { HOME: cwd, ...variables, PATH: `${bin}:${process.env['PATH']}` };
  const pairs = Object.entries(all).map((pair) => pair.join('='));
  const bash = ['env', '-i', ...pairs, 'bash', '--norc', '-o', 'pipefail', '-c'] as const;
  return async (line, exit = 0) => {
    const command = new CommandProcess(owner, cwd, [`exec 2>&1\n${line}`], bash);
    const { code, stdout } = await command.end(LONG_BODY_TIMEOUT_MS);
    equal(code, exit, `${line} exited with ${code}:\n${stdout}`);
    return stdout;
  };
}

/** @returns the commands and their output, as a transcript shows them */
export async function runBlock(shell: Shell, page: string, block: CommandBlock): Promise<string> {
  for (const line of block.setup) await shell(line, 0);
  let transcript = '';
  for (const { text, exit } of block.commands) {
    transcript += `$ ${text}\n${await shell(text, exit)}${exit === 0 ? '' : `[exit ${exit}]\n`}`;
  }
  if (block.isTranscript && process.env['UPDATE'] === '1') {
    writeFileSync(
      page,
      readFileSync(page, 'utf8').replace(`${block.body}\`\`\``, () => `${transcript}\`\`\``),
    );
  }
  return transcript;
}

/** The blocks marked `run by` the test file with this URL. */
export function blocksRunBy(testUrl: string, page: string): readonly CommandBlock[] {
  return commandBlocksOf(readFileSync(page, 'utf8')).filter(
    ({ marker }) => marker?.kind === 'run by' && testUrl.endsWith(marker.text.replace(/ts$/, 'js')),
  );
}

type Scenario = (owner: Owner, runNext: (shell: Shell) => Promise<string>) => Promise<void>;

/** Each scenario prepares what its page's blocks need, and fails unless it runs them all. */
export function pageTests(testUrl: string) {
  return (page: string, whySkipped: string | null, scenario: Scenario): void => {
    test(`the commands of ${page} work`, { skip: whySkipped ?? false }, () =>
      owning(async (owner) => {
        const blocks = [...blocksRunBy(testUrl, page)];
        await scenario(owner, (shell) => {
          const block = blocks.shift();
          ok(block !== undefined, `${page} has no further block for this test`);
          return runBlock(shell, page, block);
        });
        equal(blocks.length, 0, `${page}:${blocks[0]?.line} was not run`);
      }, LONG_BODY_TIMEOUT_MS),
    );
  };
}
