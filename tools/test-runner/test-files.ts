/** Finds the compiled test files and says how each must be run. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export type TestKind =
  /** Seeded simulations of whole groups. */
  | 'simulator'
  /** Other tests on simulated time: no real deadline depends on how fast they run. */
  | 'model'
  /** On real time, mostly within one process. */
  | 'unit'
  /** Starts real clusters. */
  | 'process';

export interface TestFile {
  /** Of the compiled file, from the root of the checkout. */
  readonly path: string;
  readonly kind: TestKind;
}

/** The first match counts; a file without one is a unit test. */
const KINDS: readonly (readonly [RegExp, TestKind])[] = [
  [/^dist\/test\/(law|sim|stack)\//, 'simulator'],
  [/^dist\/(src\/(raft|store)|test\/(admin|jepsen-like\/checkers))\//, 'model'],
  [/^dist\/(test\/replica\/(?!grpc-)|tools\/)/, 'model'],
  [/^dist\/test\/(interop|upgrade|jepsen-like\/(harness|smoke))|\.long\./, 'process'],
];

/** A test of brokers in memory that imports one of these may have a real deadline. */
const ON_REAL_TIME =
  /^(node:(child_process|http|net|timers|tls|worker)|@grpc|rocketmq|dist\/src\/(cli|client|io\/node|node|rpc)\/)/;
const FOREIGN_PROGRAMS = /^import \{([^}]*)\} from ['"].*\/foreign-programs\.js['"];$/gm;

/** By path. Hundreds of tests import the same helpers, and a plan asks about each test many times. */
const texts = new Map<string, string>();
const programs = new Map<string, readonly string[]>();

function textOf(path: string): string {
  const text = texts.get(path) ?? readFileSync(path, 'utf8');
  texts.set(path, text);
  return text;
}

export function findTestFiles(): readonly TestFile[] {
  // Running jobs create and remove their own folders in `dist`, which would make a walk of all of it fail.
  const roots = readdirSync('dist', { withFileTypes: true }).filter(
    (each) => each.isDirectory() && existsSync(each.name),
  );
  const namesIn = (root: string) =>
    readdirSync(join('dist', root), { recursive: true, encoding: 'utf8' });
  return (
    roots
      .flatMap((root) => namesIn(root.name).map((name) => join(root.name, name)))
      // A deleted source leaves its compiled file behind.
      .filter((name) => name.endsWith('.test.js') && existsSync(name.replace(/\.js$/, '.ts')))
      .map((name) => join('dist', name))
      .sort()
      .map((path) => ({ path, kind: kindOf(path) }))
  );
}

function kindOf(path: string): TestKind {
  const listed = KINDS.find(([pattern]) => pattern.test(path))?.[1];
  if (listed !== undefined) return listed;
  const isOnManualClock =
    path.startsWith('dist/test/broker/') &&
    ![...importsOf(path)].some((imported) => ON_REAL_TIME.test(imported)) &&
    !/\btimeout: [\dA-Z_]{2}|\bsetTimeout\(/.test(textOf(path));
  return isOnManualClock ? 'model' : 'unit';
}

export function isOnSimulatedTime({ kind }: { readonly kind: TestKind }): boolean {
  return kind === 'simulator' || kind === 'model';
}

export function startsClusters({ kind }: { readonly kind: TestKind }): boolean {
  return kind === 'process';
}

export function isLongOnly({ path }: TestFile): boolean {
  return path.endsWith('.long.test.js');
}

/** Whether the long run checks anything in the file that `npm test` does not. */
export function isLongTest(file: TestFile): boolean {
  return isLongOnly(file) || importsOf(file.path).has('dist/test/extent.js');
}

/** A property draws new inputs at each run, so a second try would hide the one that failed. */
export function mayRunAgain(file: TestFile): boolean {
  return startsClusters(file) && !importsOf(file.path).has('fast-check');
}

/** The functions of test/interop/helpers/foreign-programs.ts that a test may call. Each builds a program at its first use. */
export function programsOf({ path }: TestFile): readonly string[] {
  const known = programs.get(path);
  if (known !== undefined) return known;
  const modules = [path, ...importsOf(path)].filter((each) => each.startsWith('dist/test/'));
  const imports = modules.flatMap((each) => [...textOf(each).matchAll(FOREIGN_PROGRAMS)]);
  const found = [...new Set(imports.flatMap(([, names = '']) => names.match(/\w+/g) ?? []))];
  programs.set(path, found);
  return found;
}

/** The packages and files that a test imports, directly or through the helpers of tests. */
function importsOf(path: string, found = new Set<string>()): ReadonlySet<string> {
  for (const [, specifier = ''] of textOf(path).matchAll(/^import [^;]*['"](.+)['"];$/gm)) {
    const imported = specifier.startsWith('.') ? join(dirname(path), specifier) : specifier;
    if (found.has(imported)) continue;
    found.add(imported);
    if (imported.startsWith('dist/test/')) importsOf(imported, found);
  }
  return found;
}
