import { deepEqual, ok } from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { ManualClock, settled } from '../../test/memory/manual-clock.ts';
import { InputScheduler, TIMERS_LATE_MS_MAX } from './input-scheduler.ts';

/** Each chunk takes `workMs` of a thread that runs its timers only when the input pauses. */
async function turnsOf(workMs: number, streamCount: number, otherAt = -1): Promise<string[][]> {
  const clock = new ManualClock();
  const scheduler = new InputScheduler(clock);
  const served: string[][] = [[]];
  let nowMs = 0;
  for (let at = 0; at < streamCount; at++) {
    const stream = new PassThrough().on('data', (chunk: Buffer) => {
      if (scheduler.defers(stream, chunk, nowMs, at === otherAt ? 'other' : 'user')) return;
      served.at(-1)?.push(chunk.toString());
      nowMs += workMs;
    });
    stream.write(`${at}`);
  }
  for (await settled(); served.flat().length < streamCount; await settled()) {
    ok(served.push([]) <= streamCount, 'each turn serves a stream');
    clock.advance(1_000);
  }
  return served;
}

test('slow input lets the timers run, and the connections are served in their order', async () => {
  const served = await turnsOf(15, 5);
  deepEqual(served, [['0', '1'], ['2', '3'], ['4']]);
});

test('another user does not wait for all connections of the first', async () => {
  deepEqual((await turnsOf(30, 100, 99)).slice(0, 3), [['0'], ['1'], ['99']]);
});

test('quick input never waits', async () => {
  deepEqual((await turnsOf(0.01, 1_000)).length, 1);
});

test('the ends of many connections let the timers run between them', () => {
  const clock = new ManualClock();
  const scheduler = new InputScheduler(clock);
  const events: string[] = [];
  clock.setTimer(1, () => events.push('heartbeat'));
  for (const name of ['a', 'b', 'c']) {
    scheduler.runUnlessLate(() => {
      events.push(name);
      clock.jump(2 * TIMERS_LATE_MS_MAX);
    });
  }
  clock.advance(1_000);
  deepEqual(events, ['a', 'heartbeat', 'b', 'c']);
});
