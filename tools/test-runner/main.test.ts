/** Runs the real runner on small checkouts whose tests pass, fail and skip as each case needs. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';

const MAIN = fileURLToPath(new URL('./main.js', import.meta.url));

const PASSES = "test('passes', () => {});";
const FAILS = "test('fails', () => { throw new Error('planted'); });";
const FAILS_ONCE = `test('fails once', () => {
  const mark = new URL(import.meta.url + '.tried');
  if (fs.existsSync(mark)) return;
  fs.writeFileSync(mark, '');
  throw new Error('planted');
});`;

/** @param files by path without `.test.ts`: the code of the test */
function aCheckout(t: TestContext, files: Readonly<Record<string, string>>) {
  const cwd = mkdtempSync(join(tmpdir(), 'mq-raft-runner-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  };
  write('package.json', '{ "type": "module" }');
  write('node_modules/fast-check/index.js', '');
  write('dist/test/extent.js', '');
  const head = "import fs from 'node:fs';\nimport { suite, test } from 'node:test';\n";
  for (const [name, code] of Object.entries(files)) {
    write(`${name}.test.ts`, '');
    write(`dist/${name}.test.js`, `${head}${code}\n`);
  }
  const env: NodeJS.ProcessEnv = { PATH: process.env['PATH'] };
  return {
    cwd,
    inCi(minutesSinceStart = 0): void {
      write('record', `${Math.floor(Date.now() / 1_000) - 60 * minutesSinceStart}\n`);
      env['MQ_RAFT_CI_RECORD'] = join(cwd, 'record');
    },
    run(...args: readonly string[]) {
      const { status, stdout, stderr } = spawnSync(process.execPath, [MAIN, ...args], {
        cwd,
        env,
        encoding: 'utf8',
      });
      equal(stderr, '');
      const [, closing = ''] = stdout.split(/^\d+ test files: .*\n/m);
      return { status, stdout, closingLines: closing.trimEnd().split('\n') };
    },
  };
}

test('outside CI, a process test has one try and may lack a tool', (t) => {
  const { status, closingLines } = aCheckout(t, {
    'test/interop/a': `${FAILS_ONCE} test('java', { skip: 'needs mvn' }, () => {});`,
    'test/interop/b.long': FAILS,
  }).run();
  equal(status, 1);
  deepEqual(closingLines, [
    'skipped: java (needs mvn)',
    'FAILED: test/interop/a.test.ts',
    '0 passed, 1 failed, 1 skipped',
  ]);
});

test('in CI, a process test that passes at its second try is unsteady, also in later closing lines', (t) => {
  const checkout = aCheckout(t, { 'test/interop/a': FAILS_ONCE, 'test/interop/b.long': PASSES });
  checkout.inCi();
  equal(checkout.run().status, 0);
  const { status, closingLines } = checkout.run('b.long');
  equal(status, 0);
  deepEqual(closingLines, ['unsteady: test/interop/a.test.ts', '2 passed, 0 failed, 0 skipped']);
});

test('in CI, a second failure fails the run; simulations and properties get no second try', (t) => {
  const checkout = aCheckout(t, {
    'test/stack/simulation': FAILS_ONCE,
    'src/base/unit': FAILS_ONCE,
    'test/interop/broken': FAILS,
    'test/interop/property': `import 'fast-check';\n${FAILS_ONCE}`,
  });
  checkout.inCi();
  const { status, closingLines } = checkout.run();
  equal(status, 1);
  deepEqual(closingLines, [
    'FAILED: test/stack/simulation.test.ts',
    'FAILED: src/base/unit.test.ts',
    'FAILED: test/interop/broken.test.ts',
    'FAILED: test/interop/property.test.ts',
    '0 passed, 4 failed, 0 skipped',
  ]);
});

test('in CI, a suite that is skipped for a missing tool fails the run; a limit of the machine does not', (t) => {
  const checkout = aCheckout(t, {
    'src/base/a': `suite('page', { skip: 'no chromium' }, () => { ${PASSES} });
      test('cut', { skip: 'power cut: needs root' }, () => {});`,
  });
  checkout.inCi();
  const { status, closingLines } = checkout.run();
  equal(status, 1);
  deepEqual(closingLines, [
    'skipped: cut (power cut: needs root)',
    'FAILED for a missing tool: page (no chromium)',
    '0 passed, 1 failed, 1 skipped',
  ]);
});

test('in CI, no file starts after 60 minutes, and those left out are named', (t) => {
  const checkout = aCheckout(t, { 'test/interop/a.long': FAILS });
  checkout.inCi(61);
  const { status, closingLines } = checkout.run('--long');
  equal(status, 0);
  deepEqual(closingLines, [
    'left out for lack of time: test/interop/a.long.test.ts',
    '0 passed, 0 failed, 0 skipped',
  ]);
});

test('four commits in a row run every long test at full size, and the gate at each', (t) => {
  const gate = [
    'interop/deployment/install',
    'interop/storage/power-cut',
    'interop/messages/odd-values',
    'jepsen-like/smoke',
    'upgrade/a',
  ];
  const rotating = ['test/interop/a.long', 'test/interop/b.long', 'test/sim/c'];
  const names = [...gate.map((name) => `test/${name}.long`), ...rotating, 'src/base/short'];
  const notes = (name: string) =>
    `${name === 'test/sim/c' ? "import '../extent.js';" : ''}
    fs.appendFileSync('ran', '${name} ' + process.env.MQ_RAFT_TEST_EXTENT + '\\n');`;
  const { cwd, run } = aCheckout(t, Object.fromEntries(names.map((name) => [name, notes(name)])));
  const git = (...args: readonly string[]) => equal(spawnSync('git', args, { cwd }).status, 0);
  git('init');
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid'];
  let output = '';
  for (let count = 1; count <= 4; count++) {
    git(...author, 'commit', '--allow-empty', '--no-gpg-sign', '--message=test');
    output += run('--landing', process.execPath).stdout;
  }
  const ran = readFileSync(join(cwd, 'ran'), 'utf8').trimEnd().split('\n');
  const want = [
    ...gate.flatMap((name) => Array(4).fill(`test/${name}.long long`)),
    ...Array(4).fill('src/base/short short'),
    ...rotating.map((name) => `${name} long`),
  ];
  deepEqual(ran.toSorted(), want.toSorted());
  for (const name of rotating) ok(output.includes(`\n  ${name}.test.ts\n`), name);
  match(output, /^Share 1 of 4 of the others \(4 commits\):$/m);
});
