/** Runs the real gate and search on small checkouts. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { TABLE_PATH } from './durations.ts';
import { aCheckout, FAILS, notes } from './fake-checkout.ts';
import { CHANGED_SECONDS_MAX } from './search-plan.ts';
import { LONG_AFTER_CHANGES, LONG_IN_GATE } from './tiers.ts';
import { THIS_NODE } from './toolchains.ts';

const nameOf = (prefix: string) => prefix.replace('dist/', '').replace(/(\.test)?\.$/, '');
/** A file for each long test that tiers.ts names. */
const GATE = LONG_IN_GATE.map(nameOf);
const NAMED = LONG_AFTER_CHANGES.flatMap(({ tests }) => tests.map(nameOf));
const BOTH = `node ${fileURLToPath(new URL('./landing.js', import.meta.url))} gate search`;
const chosen = (version: string) => (version === THIS_NODE ? 'own' : version);

function tableOf(names: readonly string[], seconds: number): string {
  return JSON.stringify(Object.fromEntries(names.map((name) => [`${name}.test.ts long`, seconds])));
}

function aCheckoutWith(t: TestContext, names: readonly string[]) {
  // Without `.long` in its name, a file is a long test only if it has sizes.
  const ofGate = GATE.map((name) => {
    const sizes = `\nimport '${'../'.repeat(name.split('/').length - 1)}test/extent.js';\n`;
    return [name, sizes + notes(name)];
  });
  const others = [...NAMED, ...names].map((name) => [name, notes(name)]);
  const checkout = aCheckout(t, Object.fromEntries([...ofGate, ...others]));
  // No search has room for them, unless a test gives them other times.
  checkout.write(TABLE_PATH, tableOf(NAMED, 1_000));
  return checkout;
}

test('the gate runs its list, with process tests on Node 26, and a failure prints what repeats it', (t) => {
  const checkout = aCheckoutWith(t, [
    'src/io/unit',
    'test/helm-chart',
    'test/law/planted',
    'test/interop/short',
    'test/interop/other.long',
  ]);
  const failing = GATE.find((name) => name.endsWith('.long'))!;
  checkout.writeTest(failing, `${notes(failing)} ${FAILS}`);
  checkout.write('dist/fails', 'npm test');
  const { status, closingLines, failures } = checkout.shell('npm run gate');
  equal(status, 1);
  const broken = `${failing} long ${chosen('26')}`;
  const want = [
    'npm test',
    `test/law/planted short ${chosen('26')}`,
    'test/helm-chart short own',
    `test/interop/short short ${chosen('26')}`,
    `src/io/unit short ${chosen('20')}`,
    ...GATE.map((name) => `${name} long ${chosen('26')}`),
  ];
  deepEqual(checkout.ran(), want.sort());
  match(closingLines.at(-1) ?? '', / 2 failed/);
  const repeat = `npm run test:only -- --long --node 26 ${failing}.test.ts`;
  deepEqual(failures, [
    '  planted in npm test',
    '  repeat: npm test',
    '  fails: planted',
    `  repeat: ${repeat}`,
  ]);
  equal(checkout.shell(repeat).status, 1);
  deepEqual(checkout.ran(), [broken]);
});

test('what is left out for time fails the gate, and the closing lines of the search say so too', (t) => {
  const checkout = aCheckoutWith(t, []);
  checkout.commit();
  checkout.inCi(70);
  equal(checkout.shell('npm run gate').status, 1);
  const { status, closingLines } = checkout.shell('npm run search');
  equal(status, 1);
  for (const name of ['npm test', `${GATE[0]}.test.ts`, 'seeds/replicas-01'])
    ok(closingLines.includes(`FAILED, left out for lack of time: ${name}`), name);
  deepEqual(checkout.ran(), []);
});

test('the search runs what it plans, and fails with a seed', (t) => {
  const checkout = aCheckoutWith(t, ['test/interop/a.long']);
  checkout.commit();
  const seeds =
    checkout.shell('npm run search -- --plan').stdout.match(/npm run sim:law .*/g) ?? [];
  ok(seeds.length > 1);
  deepEqual(checkout.ran(), []);
  equal(checkout.shell('npm run search').status, 0);
  deepEqual(checkout.ran(), [...seeds, 'test/interop/a.long long own'].sort());
  checkout.write('dist/fails', 'replicas');
  const { status, failures } = checkout.shell('npm run search');
  equal(status, 1);
  equal(failures.at(-1), `  repeat: ${seeds.find((line) => line.includes('replicas'))}`);
});

test('CI runs both halves, also after a failure, and a missed target fails nothing', (t) => {
  const checkout = aCheckoutWith(t, ['test/interop/a.long']);
  checkout.commit();
  checkout.inCi(40);
  const { status, stdout } = checkout.shell(BOTH);
  equal(status, 0);
  match(
    stdout,
    /^gate: \S+ minutes, within its target of 20\nCI: \S+ minutes, OVER its target of 35$/m,
  );
  const ran = checkout.ran();
  for (const start of ['npm test', ...GATE, 'test/interop/a.long', 'npm run sim:law'])
    ok(
      ran.some((line) => line.startsWith(start)),
      start,
    );
  checkout.write('dist/fails', 'npm test');
  equal(checkout.shell(BOTH).status, 1);
  deepEqual(checkout.ran(), ran);
});

test('a change of the package calls for the installation test, many commits later too', (t) => {
  const checkout = aCheckoutWith(t, []);
  checkout.write(TABLE_PATH, tableOf(NAMED, CHANGED_SECONDS_MAX + 1));
  checkout.commit();
  for (let count = 0; count < 21; count++) {
    checkout.write('src/cli/a.ts', `${count}`);
    checkout.commit();
  }
  const { stdout } = checkout.shell('npm run search -- --plan');
  match(stdout, /^1 long tests of what has changed .*\n.*deployment\/install\.long/m);
});

test('the plan is the same before a commit, after it and after commits of docs; a source changes it', (t) => {
  const names = ['cli', 'security', 'sites'].flatMap((folder) =>
    [1, 2, 3].map((at) => `test/interop/${folder}/t${at}.long`),
  );
  const checkout = aCheckoutWith(t, names);
  const plan = () => checkout.shell('npm run search -- --plan').stdout;
  checkout.write('src/rpc/gone.ts', '');
  checkout.commit();
  const first = plan();
  checkout.write('src/cli/new.ts', '');
  checkout.shell('rm src/rpc/gone.ts');
  const uncommitted = plan();
  notEqual(/--from \d+/.exec(uncommitted)?.[0], /--from \d+/.exec(first)?.[0]);
  match(uncommitted, /has changed .*\n.* test\/interop\/cli\/.*\n.* test\/interop\/security\//);
  match(uncommitted, /^No room for these of the changes: \d in test\/interop\//m);
  checkout.commit();
  equal(plan(), uncommitted);
  for (const path of ['docs/page.md', 'test/README.md']) checkout.write(path, '');
  checkout.commit();
  equal(plan(), uncommitted);
});
