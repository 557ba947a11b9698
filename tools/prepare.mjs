// Makes the programs for a package: for `npm pack` and for installations from a git URL or a folder. Compiles
// the programs and what they import, so that tests and their fixtures stay out.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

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
  makeTypes();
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

/** Declarations for the two libraries only. */
function makeTypes() {
  run('node_modules/typescript/bin/tsc', '-p', 'tsconfig.package.json');
  for (const name of ['library', 'testing']) keepTypes(`src/bin/${name}.ts`);
  rmSync('dist.types', { recursive: true, force: true });
}

/** Copies the declarations of a module and of all that they import. */
function keepTypes(source) {
  const path = source.replace(/\.ts$/, '.d.ts');
  if (existsSync(join('dist.new', path))) return;
  const text = readFileSync(join('dist.types', path), 'utf8');
  writeFileSync(join('dist.new', path), text);
  for (const [, other] of text.matchAll(/from '(\.[^']+)'/g))
    keepTypes(join(dirname(source), other));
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
