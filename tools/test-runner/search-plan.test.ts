/** The plan of the search and its table of folders, on the test files of this checkout. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { settled } from '../../test/memory/manual-clock.ts';
import { readDurations } from './durations.ts';
import { TESTS_OF_FOLDER, testsOfFolder } from './folder-tests.ts';
import { sourceOf } from './jobs.ts';
import { byLane, outcomesOf } from './schedule.ts';
import {
  addedSecondsOf,
  CHANGED_SECONDS_MAX,
  searchPlanOf,
  TESTS_SECONDS_MAX,
} from './search-plan.ts';
import type { Task } from './tasks.ts';
import { findTestFiles, isLongTest, programsOf, type TestFile } from './test-files.ts';
import {
  gateOf,
  isReleaseOnly,
  LONG_AFTER_CHANGES,
  longTestsAfter,
  longTestsOfGate,
} from './tiers.ts';

const allTests = findTestFiles();
const longTests = allTests.filter(isLongTest);
const ofGate = longTestsOfGate(longTests);
const EQUAL_DURATIONS = Object.fromEntries(longTests.map((file) => [`${sourceOf(file)} long`, 10]));
const planOf = (hash: string, changedPaths: readonly string[], durations = {}) =>
  searchPlanOf({
    hash,
    changedPaths,
    longTests,
    ofGate,
    named: longTestsAfter(changedPaths, longTests),
    durations,
  });

test('every folder of the sources has long tests', () => {
  const paths = readdirSync('src', { recursive: true, encoding: 'utf8' });
  const folders = new Set(paths.map((path) => dirname(join('src', path))));
  folders.delete('src');
  deepEqual(
    [...folders].filter((folder) => testsOfFolder(folder, longTests).length === 0),
    [],
  );
});

test('the table of folders names only folders and long tests that exist', () => {
  const isUsed = (start: string) => longTests.some((file) => sourceOf(file).startsWith(start));
  const stale = Object.entries(TESTS_OF_FOLDER).flatMap(([folder, starts]) => [
    ...(existsSync(folder) ? [] : [folder]),
    ...starts.filter((start) => !isUsed(start)),
  ]);
  deepEqual(stale, []);
});

test('plans keep their budgets, repeat nothing, and between them reach every long test that CI may run', () => {
  const durations = EQUAL_DURATIONS;
  const sumOf = (files: readonly TestFile[]) =>
    files.reduce((sum, file, at) => sum + addedSecondsOf(file, files.slice(0, at), durations), 0);
  const unreached = new Set(longTests.filter((file) => !ofGate.includes(file)));
  const ofRelease = longTests.filter(isReleaseOnly);
  for (let draw = 0; draw < 200 && unreached.size > ofRelease.length; draw++) {
    const { ofChanges, share } = planOf(`${draw}`, ['src/node/a.ts'], durations);
    const all = [...ofChanges, ...share];
    ok(sumOf(ofChanges) <= CHANGED_SECONDS_MAX && sumOf(all) <= TESTS_SECONDS_MAX);
    equal(new Set([...all, ...ofGate]).size, all.length + ofGate.length);
    for (const file of all) unreached.delete(file);
  }
  deepEqual([...unreached], ofRelease);
});

test('a search leaves a test to the release check, even if it has changed', () => {
  const source = 'test/interop/deployment/systemd.long.test.ts';
  const { ofChanges, share } = planOf('hash', [source], EQUAL_DURATIONS);
  ok(longTests.filter(isReleaseOnly).map(sourceOf).includes(source));
  deepEqual([...ofChanges, ...share, ...ofGate].filter(isReleaseOnly), []);
});

test('a search tries 1,500 small worlds', () => {
  const counts = planOf('hash', []).seeds.map(({ line }) => /--count (\d+) .*--small/.exec(line));
  equal(
    counts.reduce((sum, found) => sum + Number(found?.[1] ?? 0), 0),
    1_500,
  );
});

test('each change gets a test before the newest gets a second, and a changed long test is its own', () => {
  const changed = longTests.find((file) => file.kind === 'process' && !ofGate.includes(file))!;
  const { ofChanges } = planOf(
    'hash',
    ['src/page/a.ts', 'src/page/b.ts', sourceOf(changed)],
    EQUAL_DURATIONS,
  );
  const [first, second, third] = ofChanges;
  const ofPage = testsOfFolder('src/page', longTests);
  ok(ofPage.includes(first!) && ofPage.includes(third!));
  equal(second, changed);
});

test('packaging calls for the installation test, and formats for the upgrade tests, ahead of all others', () => {
  const namesAfter = (...paths: readonly string[]) =>
    longTestsAfter(paths, longTests).map(sourceOf);
  deepEqual(namesAfter('src/cli/a.ts', 'tools/test-runner/tiers.ts'), []);
  deepEqual(namesAfter('package-lock.json'), ['test/interop/deployment/install.long.test.ts']);
  const upgrades = namesAfter('src/protocol/requests/a.ts');
  ok(upgrades.length > 0 && upgrades.every((name) => name.startsWith('test/upgrade/')));
  const changes = ['src/page/a.ts', 'src/protocol/requests/a.ts', 'package.json'];
  const named = namesAfter(...changes);
  const { ofChanges } = planOf('hash', changes, EQUAL_DURATIONS);
  deepEqual(ofChanges.slice(0, named.length).map(sourceOf), named);
});

test('each test that a change calls for fits into a search, and its paths exist', () => {
  for (const { changes } of LONG_AFTER_CHANGES) {
    for (const file of longTestsAfter(changes, longTests))
      ok(addedSecondsOf(file, [], readDurations()) <= TESTS_SECONDS_MAX, file.path);
    for (const start of changes) {
      const folder = dirname(`${start}x`);
      ok(
        readdirSync(folder).some((name) => join(folder, name).startsWith(start)),
        start,
      );
    }
  }
});

test('the gate needs the Java and Python clients, and none that takes minutes to compile', () => {
  const programs = gateOf(allTests).flatMap(({ files }) => files.flatMap(programsOf));
  ok(programs.includes('javaProgram') && programs.includes('pythonProgram'));
  deepEqual(
    programs.filter((name) => /^(rust|go|classicGo)Program$/.test(name)),
    [],
  );
});

test('later tasks start beside the last cluster, but only in the background', async () => {
  const task = (name: string, lane: Task['lane']): Task => ({
    parts: [name],
    lane,
    run: () => new Promise(() => {}),
  });
  const started: string[] = [];
  const run = async ({ parts, lane }: Task) => {
    started.push(...parts);
    if (lane === 'cluster') await settled();
    if (lane === 'cluster') started.push(`end of ${parts}`);
  };
  const later = [task('later unit', 'unit'), task('seeds', 'background')];
  await byLane([task('cluster', 'cluster'), task('model', 'background')], run, later);
  deepEqual(
    started.filter((name) => name !== 'cluster'),
    ['model', 'seeds', 'end of cluster', 'later unit'],
  );
});

test('the deadline leaves out a task that is still running', async () => {
  const task: Task = { parts: ['endless'], lane: 'cluster', run: () => new Promise(() => {}) };
  const outcomes = await outcomesOf([task], (run) => run(task), Date.now() + 20);
  deepEqual(outcomes, [{ kind: 'leftOut', names: ['endless'] }]);
});
