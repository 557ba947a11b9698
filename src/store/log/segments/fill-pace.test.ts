import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ManualClock, settled } from '../../../../test/memory/manual-clock.ts';
import { PhysicalOffset } from '../../../base/units.ts';
import { FILL_PAUSE_MS_MAX, FILLED_BY_SHARE, FillPace } from './fill-pace.ts';

const SEGMENT_BYTES = 6_400;
const STEP_BYTES = 100;

/** The second segment is filled by a disk that takes no time, while the log writes the first. */
function filling() {
  const clock = new ManualClock();
  const pace = new FillPace(clock, SEGMENT_BYTES);
  const state = { end: 0, filledBytes: 0 };
  pace.noteEnd(PhysicalOffset(0));
  const write = (sizeBytes: number) => {
    state.end += sizeBytes;
    pace.noteEnd(PhysicalOffset(state.end));
  };
  const fill = async () => {
    for (; state.filledBytes < SEGMENT_BYTES; state.filledBytes += STEP_BYTES) {
      await pace.beforeStep(PhysicalOffset(SEGMENT_BYTES), state.filledBytes);
    }
  };
  return { clock, pace, state, write, fill };
}

test('the zeros keep their lead over the log, and exceed it by one step per pause at most', async () => {
  const writes = fc.array(
    fc.tuple(fc.integer({ min: 1, max: 400 }), fc.nat(FILL_PAUSE_MS_MAX - 1)),
  );
  await fc.assert(
    fc.asyncProperty(writes, async (steps) => {
      const { clock, state, write, fill } = filling();
      write(1);
      void fill();
      for (const [sizeBytes, afterMs] of steps) {
        await clock.advanceSettling(afterMs);
        write(sizeBytes);
        await settled();
        const dueBytes = state.end / FILLED_BY_SHARE;
        const stepCount = 1 + clock.monotonicMs() / FILL_PAUSE_MS_MAX;
        assert.ok(state.filledBytes >= Math.min(dueBytes, SEGMENT_BYTES));
        assert.ok(state.filledBytes <= dueBytes + stepCount * STEP_BYTES);
      }
    }),
  );
});

test('a log that nobody has written to gets its segment without a pause', async () => {
  const { clock, fill } = filling();
  await fill();
  assert.equal(clock.timerCount, 0);
});

test('when the writes stop, the rest follows after one pause', async () => {
  const { clock, state, write, fill } = filling();
  write(1);
  void fill();
  await clock.advanceSettling(FILL_PAUSE_MS_MAX - 1);
  assert.equal(state.filledBytes, STEP_BYTES);
  await clock.advanceSettling(1);
  assert.equal(state.filledBytes, SEGMENT_BYTES);
});

test('a slow log gets one step per pause', async () => {
  const { clock, state, write, fill } = filling();
  write(1);
  void fill();
  for (let half = 0; half < 20; half++) {
    await clock.advanceSettling(FILL_PAUSE_MS_MAX / 2);
    write(1);
  }
  assert.equal(state.filledBytes, 11 * STEP_BYTES);
});

test('a resumed pause leaves no timer', async () => {
  const { clock, pace, write } = filling();
  write(1);
  const paused = pace.beforeStep(PhysicalOffset(SEGMENT_BYTES), STEP_BYTES);
  assert.equal(clock.timerCount, 1);
  pace.resume();
  await paused;
  assert.equal(clock.timerCount, 0);
});
