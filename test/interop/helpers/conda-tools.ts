/** Servers from conda-forge, installed when a test first needs them. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

export const TOOLCHAINS = join(
  process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'),
  'mq-raft-interop/toolchains',
);

/** Why a test that needs these programs is skipped; null if they are there. */
export function whyNot(...programs: readonly string[]): string | null {
  const missing = programs.find(
    (each) => spawnSync('sh', ['-c', `command -v ${each}`]).status !== 0,
  );
  return missing === undefined ? null : `needs ${missing}`;
}

/** @returns the folder of its programs */
export function condaTool(name: string, ...packages: readonly string[]): string {
  const prefix = join(TOOLCHAINS, name);
  const mark = join(prefix, 'installed');
  if (!existsSync(mark)) {
    execFileSync('micromamba', [
      'create',
      '-y',
      '-q',
      '-p',
      prefix,
      '-c',
      'conda-forge',
      ...packages,
    ]);
    writeFileSync(mark, '');
  }
  return join(prefix, 'bin');
}
