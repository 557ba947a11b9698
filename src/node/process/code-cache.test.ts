import { deepEqual, equal, notDeepEqual, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { BROKER_NODE_FLAGS } from './broker-flags.ts';
import { WRITE_CACHE_VARIABLE } from './code-cache.ts';

const SUFFIX = `.${process.version}-${process.platform}-${process.arch}.cache`;
const LAUNCHER = `import { runBundle, saveCodeCache } from '${new URL('./code-cache.js', import.meta.url)}';
  runBundle(process.argv[1]);
  saveCodeCache();`;

function aBundle(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'mq-raft-cache-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'bundle.js');
  const write = (word: string) =>
    writeFileSync(path, `(function(){process.stdout.write('${word}')})`);
  const run = (env: NodeJS.ProcessEnv = { [WRITE_CACHE_VARIABLE]: '1' }) =>
    String(execFileSync(process.execPath, ['--input-type=module', '-e', LAUNCHER, path], { env }));
  write('one');
  return { folder, cache: path + SUFFIX, write, run };
}

test('a cache is written only on request, and only once', (t) => {
  const { folder, cache, run } = aBundle(t);
  equal(run({}), 'one');
  deepEqual(readdirSync(folder), ['bundle.js']);
  run();
  const { ino } = statSync(cache);
  equal(run(), 'one');
  equal(statSync(cache).ino, ino);
});

test('a cache of other source with the same length is not run', (t) => {
  const { write, run } = aBundle(t);
  run();
  write('two');
  equal(run(), 'two');
});

test('a damaged or empty cache is replaced', (t) => {
  const { cache, run } = aBundle(t);
  run();
  const altered = Buffer.from(readFileSync(cache, 'latin1').replace('one', 'bad'), 'latin1');
  for (const damaged of [altered, Buffer.alloc(0)]) {
    writeFileSync(cache, damaged);
    equal(run(), 'one');
    notDeepEqual(readFileSync(cache), damaged);
  }
});

test('a program runs where its cache can be neither read nor written', (t) => {
  const { folder, cache, run } = aBundle(t);
  mkdirSync(cache);
  equal(run(), 'one');
  equal(readdirSync(folder).length, 2);
});

test('the broker accepts the cache that the build wrote', () => {
  const check = `const read = (suffix) => fs.readFileSync(process.argv[1] + suffix);
    new vm.Script(String(read('')), { cachedData: read('${SUFFIX}').subarray(4) }).cachedDataRejected`;
  const bundle = fileURLToPath(new URL('../../bundles/broker.js', import.meta.url));
  ok(readdirSync(dirname(bundle)).some((name) => /^broker\.js\..*\.cache$/.test(name)));
  // Another version of Node has made the build: repeat its last step with this one.
  if (!existsSync(bundle + SUFFIX)) execFileSync(process.execPath, ['deploy/warm-programs.mjs']);
  equal(
    String(
      execFileSync(process.execPath, [...BROKER_NODE_FLAGS, '-p', check, bundle], { env: {} }),
    ),
    'false\n',
  );
});
