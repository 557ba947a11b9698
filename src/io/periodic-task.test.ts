import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { type PauseMs, PeriodicTask } from './periodic-task.ts';

/** Each run lasts until `end` is called. */
function slowTask() {
  const clock = new ManualClock();
  const open: ((pauseMs: PauseMs) => void)[] = [];
  const task = new PeriodicTask(clock, () => new Promise<PauseMs>((resolve) => open.push(resolve)));
  const end = async (pauseMs: PauseMs) => {
    open.shift()!(pauseMs);
    await turn();
  };
  return { clock, open, task, end };
}

test('a periodic task runs after each pause that it returns, until it is stopped', () => {
  const clock = new ManualClock();
  const [beginMs, times] = [clock.monotonicMs(), [] as number[]];
  const task = new PeriodicTask(clock, () => 10 * times.push(clock.monotonicMs() - beginMs));
  task.start(5);
  for (let ms = 0; ms < 40; ms++) clock.advance(1);
  task.stop();
  task.wake();
  clock.advance(1_000);
  deepEqual(times, [5, 15, 35]);
});

test('a wake during a run shortens the next pause, and begins no second run', async () => {
  const { clock, open, task, end } = slowTask();
  task.start(0);
  clock.advance(0);
  task.wake(7);
  clock.advance(100);
  equal(open.length, 1);
  await end(null);
  clock.advance(6);
  equal(open.length, 0);
  clock.advance(1);
  await end(null);
  equal(task.isIdle, true);
});

test('repeated wakes do not put a run off', () => {
  const { clock, open, task } = slowTask();
  task.start(null);
  for (let ms = 0; ms < 5; ms++) {
    task.wake(5);
    clock.advance(1);
  }
  equal(open.length, 1);
});

test('a run from before a restart schedules nothing', async () => {
  const { clock, open, task, end } = slowTask();
  task.start(0);
  clock.advance(0);
  task.start(null);
  await end(1);
  clock.advance(100);
  equal(open.length, 0);
});
