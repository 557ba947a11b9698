/**
 * The program of a release, built from git history with the dependencies of its own lock file. It is
 * built once and kept below node_modules/.cache.
 */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LAST_RELEASE, RELEASES, type Release } from '../compat/releases.ts';

/** A build downloads its dependencies, and may share its cores with other tests. */
const BUILD_TIMEOUT_MS = 900_000;
const root = fileURLToPath(new URL('../../../', import.meta.url));
const cache = join(root, 'node_modules', '.cache', 'mq-raft');

/** The programs to which a release is upgraded. */
export const THIS_BUILD = fileURLToPath(new URL('../../src/bin/', import.meta.url));

export interface ReleasedProgram {
  /** Holds broker.js, namesrv.js and mq-raft.js. */
  readonly binFolder: string;
}

/** @returns why a test has to be skipped, or false: a clone without history has no released commit */
export function whyNoReleasedProgram({ commit }: Release = LAST_RELEASE): string | false {
  try {
    execFileSync('git', ['cat-file', '-e', `${commit}^{commit}`], {
      cwd: root,
      stdio: 'pipe',
    });
    return false;
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return `git history without ${commit}: ${error.message.split('\n')[0]}`;
  }
}

export function releasedProgram({ commit }: Release = LAST_RELEASE): ReleasedProgram {
  const checkout = join(cache, commit);
  if (!existsSync(checkout)) build(commit, checkout);
  return { binFolder: join(checkout, 'dist', 'src', 'bin') };
}

/** Ahead of the tests, so that building does not count against their time limits. */
export function buildReleasedPrograms(): void {
  for (const release of RELEASES) {
    if (whyNoReleasedProgram(release) === false) releasedProgram(release);
  }
}

/** In a folder of its own until it is whole: an interrupted build leaves nothing that looks ready. */
function build(commit: string, checkout: string): void {
  mkdirSync(cache, { recursive: true });
  const folder = mkdtempSync(join(cache, 'building-'));
  const run = (file: string, ...args: readonly string[]): Buffer =>
    execFileSync(file, args, { cwd: folder, timeout: BUILD_TIMEOUT_MS, stdio: 'pipe' });
  try {
    const archive = join(folder, 'source.tar');
    execFileSync('git', ['archive', '-o', archive, commit], { cwd: root, stdio: 'pipe' });
    run('tar', '-xf', archive);
    run('npm', 'ci', '--no-audit', '--no-fund');
    compileLess(folder);
    run('npm', 'run', 'build');
    renameSync(folder, checkout);
  } catch (error) {
    rmSync(folder, { recursive: true, force: true });
    // Another test process was faster; what it built is the same.
    if (existsSync(checkout)) return;
    throw error;
  }
}

/** Checking types and compiling tests is most of a build, and changes no byte of the programs. */
function compileLess(folder: string): void {
  const path = join(folder, 'tsconfig.json');
  const config: { readonly compilerOptions: object } = JSON.parse(readFileSync(path, 'utf8'));
  const lesser = {
    compilerOptions: { ...config.compilerOptions, noCheck: true },
    // test/compat/make-fixtures.mjs uses the helpers of the release.
    include: ['src', 'test/memory', 'test/store'],
    exclude: ['src/page', '**/*.test.ts'],
  };
  writeFileSync(path, JSON.stringify(lesser));
}
