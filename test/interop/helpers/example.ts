/** Runs a Node program of the documentation, which finds this package and the official client by their names. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { CommandProcess } from './dev-process.ts';
import { type Owner, owning } from './owner.ts';

/** From below it they are found. */
const DIST = fileURLToPath(new URL('../../../', import.meta.url));
const LINES_TIMEOUT_MS = 60_000;

export function startExample(owner: Owner, text: string): CommandProcess {
  const directory = mkdtempSync(join(DIST, 'example-'));
  owner.after(() => Promise.resolve(rmSync(directory, { recursive: true })));
  const program = join(directory, 'program.mjs');
  writeFileSync(program, text);
  // The official client writes its log below the home directory.
  const node = ['env', `HOME=${directory}`, process.execPath] as const;
  return new CommandProcess(owner, directory, [program], node);
}

/** @param lines that it writes, one after the other */
export async function runExample(text: string, lines: readonly string[]): Promise<void> {
  await owning(async (owner) => {
    const pattern = new RegExp(`^${lines.join('\n')}$`, 'm');
    await startExample(owner, text).written('stdout', pattern, LINES_TIMEOUT_MS);
  });
}
