// Brings dist/ up to date, and does only the steps whose inputs have changed (docs/adr/0013).
//
//   (nothing)    the programs, tests, benchmarks and tools
//   --programs   only what `npm start` runs
//   --modules    everything but the bundled programs: enough for simulators and in-memory tests
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { parseArgs } from 'node:util';

const ROOTS = ['src', 'test', 'bench', 'tools'];
const STAMPS_PATH = 'dist/build-stamps.json';
const DESCRIPTORS = 'src/protocol/generated/descriptors.ts';
/** A change to one of these can change any output. In the last, npm lists the packages that are really installed. */
const RECIPE = ['package.json', 'tsconfig.json', 'node_modules/.package-lock.json'];
/** The outputs of the step `programs`, which have no source of the same name. */
const BUNDLED = /^dist\/src\/(bundles\/|page\/page\.)|\.cjs$/;

const { values: options } = parseArgs({
  options: { programs: { type: 'boolean' }, modules: { type: 'boolean' } },
});
const launchers = Object.values(JSON.parse(readFileSync('package.json', 'utf8')).bin);
const recipe = stampOf([...RECIPE, ...filesIn('tools').filter((path) => path.endsWith('.mjs'))]);
const saved = existsSync(STAMPS_PATH) ? JSON.parse(readFileSync(STAMPS_PATH, 'utf8')) : {};
/** By source file or step: the stamp of the inputs from which its output was made. */
const stamps = saved.recipe === recipe ? saved : { recipe };

await step('descriptors', filesIn('src/protocol/proto'), [DESCRIPTORS], ['embed-proto']);
removeOrphans();
const programFiles = filesIn('src').filter((path) => !path.endsWith('.test.ts'));
await compileChanged(options.programs ? programFiles : ROOTS.flatMap(filesIn));
if (!options.modules) {
  const bundles = launchers.map((path) => path.replace('/bin/', '/bundles/'));
  await step('programs', programFiles, [...launchers, ...bundles], ['bundle-programs']);
  await step(`programs on Node.js ${process.version}`, [], [], ['../deploy/warm-programs']);
}

/** A step also invalidates those whose names start with its own. */
async function step(name, inputs, outputs, scripts) {
  const stamp = stampOf(inputs);
  if (stamps[name] === stamp && outputs.every((path) => existsSync(path))) return;
  await renew(
    { [name]: stamp },
    Object.keys(stamps).filter((each) => each.startsWith(name)),
    async () => {
      for (const script of scripts) await import(`./${script}.mjs`);
    },
  );
}

async function compileChanged(paths) {
  const outputOf = (source) => `dist/${source.replace(/\.ts$/, '.js')}`;
  const changed = paths
    .filter((path) => path.endsWith('.ts') && !launchers.includes(outputOf(path)))
    .map((path) => [path, stampOf([path])])
    .filter(([path, stamp]) => stamps[path] !== stamp || !existsSync(outputOf(path)));
  if (changed.length === 0) return;
  const sources = changed.map(([path]) => path);
  const { compile } = await import('./compile.mjs');
  await renew(Object.fromEntries(changed), sources, () =>
    compile(sources, { outdir: 'dist', sourcemap: true }),
  );
}

/** Drops the old stamps first, so that interrupted work is done again even if its inputs are changed back. */
async function renew(newStamps, oldNames, work) {
  for (const name of oldNames) delete stamps[name];
  writeStamps();
  await work();
  Object.assign(stamps, newStamps);
  writeStamps();
}

/** The output of a deleted source would hide an import that was left behind. */
function removeOrphans() {
  const sources = new Set(ROOTS.flatMap(filesIn));
  for (const path of ROOTS.flatMap((root) => filesIn(`dist/${root}`))) {
    const source = path.slice('dist/'.length).replace(/\.(js|js\.map|d\.ts)$/, '.ts');
    if (!sources.has(source) && !BUNDLED.test(path)) rmSync(path, { force: true });
  }
}

function filesIn(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.name.startsWith('.')) return [];
    return entry.isDirectory() ? filesIn(path) : [path];
  });
}

/** Of contents, not of times, which git and npm change without changing a file. */
function stampOf(paths) {
  const hash = createHash('sha256');
  for (const path of paths.filter((each) => existsSync(each)))
    hash.update(`\0${path}\0`).update(readFileSync(path));
  return hash.digest('base64url');
}

function writeStamps() {
  mkdirSync('dist', { recursive: true });
  const temporary = `${STAMPS_PATH}.${process.pid}`;
  writeFileSync(temporary, JSON.stringify(stamps));
  renameSync(temporary, STAMPS_PATH);
}
