// Makes the programs for a package: for `npm pack` and for installations from a git URL or a folder. Compiles
// the programs and what they import, so that tests and their fixtures stay out.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { basename } from 'node:path';
import { writeDeclarations } from './declarations.mjs';

const { env } = process;
/** npm clones a git URL into a temporary folder, installs the dependencies there, and packs that. */
const isClone = basename(process.cwd()).startsWith('git-clone');

// npm names the package that it packs or links. A plain `npm install` in the checkout runs this, too, and
// names none: `npm test` and `npm start` build there.
if (env.npm_package_resolved !== undefined) {
  if (isClone && env.npm_config_global === 'true') refuseGlobalClone();
  await makePackage();
}

/**
 * `npm install -g` of a git URL hands `-g` down to the installation in the clone, which puts a link to the clone
 * in the place of the package. The clone is removed in the end: better no program than a dangling link.
 */
function refuseGlobalClone() {
  console.error(
    'npm cannot install a git URL with -g. Make a package of it first, and install that:',
  );
  console.error('  npm install -g "$(npm pack --silent GIT_URL)"');
  process.exit(1);
}

async function makePackage() {
  if (!existsSync('node_modules/typescript')) installCompiler();
  rmSync('dist.new', { recursive: true, force: true });
  run('tools/embed-proto.mjs');
  await compileEntryPoints();
  writeDeclarations(['src/bin/library.ts', 'src/bin/testing.ts'], 'dist.new');
  // Compiled into another folder, so that servers running from `dist` lack their files only briefly.
  rmSync('dist', { recursive: true, force: true });
  renameSync('dist.new', 'dist');
  run('tools/bundle-programs.mjs');
}

async function compileEntryPoints() {
  // Imported only now: esbuild may just have been installed.
  const { compile } = await import('./compile.mjs');
  const compiled = new Set();
  let sources = readdirSync('src/bin')
    .filter((name) => !name.endsWith('.test.ts'))
    .map((name) => `src/bin/${name}`);
  while (sources.length > 0) {
    for (const source of sources) compiled.add(source);
    const needed = await compile(sources, { outdir: 'dist.new', sourcemap: false });
    sources = [...new Set(needed)].filter((source) => !compiled.has(source));
  }
}

/** In a fresh clone. The options undo those of the installation that this may be a part of. */
function installCompiler() {
  const options = ['--no-global', '--no-save', '--no-dry-run', '--no-package-lock-only'];
  const included = ['--include=prod', '--include=dev', '--include=optional'];
  run(env.npm_execpath, 'install', '--ignore-scripts', ...options, ...included);
}

function run(...args) {
  // Standard output belongs to npm: `npm pack --json` writes its answer there.
  const { status } = spawnSync(process.execPath, args, { stdio: ['ignore', 2, 2] });
  if (status !== 0) process.exit(1);
}
