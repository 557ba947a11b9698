import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { type TaskProgress, taskText } from '../../base/task-progress.ts';
import { TaskTracker } from './task-tracker.ts';

function setUp() {
  const clock = new ManualClock();
  const lines: { readonly second: number; readonly sentence: string }[] = [];
  const startMs = clock.monotonicMs();
  const info = (_fields: object, sentence: string): void =>
    void lines.push({ second: (clock.monotonicMs() - startMs) / 1_000, sentence });
  const tracker = new TaskTracker(clock, { info });
  /** Notes the progress at second 0 to `seconds`. */
  const run = (seconds: number, progressAt: (second: number) => TaskProgress): void => {
    for (let second = 0; second <= seconds; second++) {
      tracker.note(progressAt(second));
      clock.advance(second === 0 ? 0 : 1_000);
    }
  };
  return { clock, lines, tracker, run };
}

const replay = (done: number, total: number | null): TaskProgress => ({
  kind: 'replay',
  unit: 'entries',
  done,
  total,
});

test('at a steady pace the time left is exact, also while the total grows', () => {
  const [rate, seconds] = [fc.integer({ min: 1, max: 1e6 }), fc.integer({ min: 1, max: 40 })];
  fc.assert(
    fc.property(rate, fc.nat(1e6), seconds, seconds, (gain, growth, past, left) => {
      const { tracker, run } = setUp();
      run(past, (at) => replay(at * (gain + growth), gain * (past + left) + at * growth));
      const [report] = tracker.reports();
      deepEqual([report?.perSecond, report?.remainingMs], [gain + growth, left * 1_000]);
    }),
  );
});

test('the rate is that of the last ten seconds', () => {
  const { tracker, run } = setUp();
  run(25, (at) => replay(at <= 20 ? at * 10 : 200 + (at - 20) * 50, 10_000));
  equal(tracker.reports()[0]?.perSecond, 30);
});

test('in its first second the rate is not more than what was done', () => {
  const { clock, tracker } = setUp();
  tracker.note(replay(0, 1_000));
  clock.advance(1);
  tracker.note(replay(700, 1_000));
  equal(tracker.reports()[0]?.perSecond, 700);
});

for (const [what, progressAt] of [
  ['stands still', (at: number) => replay(Math.min(at, 5), 100)],
  ['falls further behind', (at: number) => replay(at, 100 + 2 * at)],
  ['has no total', (at: number) => replay(at, null)],
] as const) {
  test(`a task that ${what} has no time left`, () => {
    const { tracker, run } = setUp();
    run(20, progressAt);
    equal(tracker.reports()[0]?.remainingMs, null);
  });
}

test('a task that begins again forgets its pace', () => {
  const { tracker, run } = setUp();
  run(5, (at) => replay(at * 10, 100));
  tracker.note(replay(3, 100));
  deepEqual(tracker.reports(), [{ ...replay(3, 100), perSecond: 0, remainingMs: null }]);
});

test('short tasks are not logged, however many there are', () => {
  const { lines, tracker, run } = setUp();
  for (let i = 0; i < 100; i++) run(1, (at) => replay(at, 2));
  tracker.note(replay(2, 2));
  deepEqual([lines, tracker.reports()], [[], []]);
});

test('a long task is logged ever more rarely, down to once a minute, and at its end', () => {
  const { lines, tracker, run } = setUp();
  run(200, (at) => replay(at * 5, 2_000));
  tracker.note(null);
  deepEqual(
    lines.map(({ second }) => second),
    [2, 4, 8, 16, 32, 64, 124, 184, 200],
  );
  equal(lines[3]?.sentence, 'replay: 80 of 2000 entries (4 %), 7 min left');
  equal(lines.at(-1)?.sentence, 'replay: ended');
});

test('tasks of a source run side by side, and nothing is sampled after the close', () => {
  const { clock, tracker } = setUp();
  let pollCount = 0;
  tracker.follow(() => {
    pollCount++;
    return [replay(1, null), { kind: 'log-scan', unit: 'bytes', done: 1024, total: 4096 }];
  });
  deepEqual(tracker.reports().map(taskText), [
    'replay: 1 entries so far',
    'log-scan: 1.00 KiB of 4.00 KiB (25 %)',
  ]);
  tracker.close();
  const before = pollCount;
  clock.advance(10_000);
  ok(pollCount === before);
});
