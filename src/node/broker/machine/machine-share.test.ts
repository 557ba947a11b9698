import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { GIB } from '../../../base/sizes.ts';
import type { Heard } from '../../../io/node/process/neighbours.ts';
import type { LongWork } from '../../../replica/yielding.ts';
import { defaultReserveBytes } from '../../../store/log/segments/disk-space.ts';
import { SLOTS } from './limits.ts';
import { MachineShare } from './machine-share.ts';

const STEP_MS = 500;
const SETTLE_MS = SLOTS.freeMs + SLOTS.lapseMs + SLOTS.renewMs;

function aMachine(coreCount: number, ...groups: readonly string[]) {
  const clock = new ManualClock();
  const lines = new Map<number, Heard>();
  const shares = groups.map((group, own) => {
    const neighbours = {
      get heard() {
        return [...lines].flatMap(([at, heard]) => (at === own ? [] : heard));
      },
      tell: (line: string) => void lines.set(own, { line, atMs: clock.monotonicMs() }),
    };
    return new MachineShare({
      neighbours,
      clock,
      group,
      segmentSizeBytes: GIB,
      coreCount,
      onWait() {},
    });
  });
  /** @param works of each broker; null: it does nothing, or hangs @returns who gives way at the end */
  const work = (ms: number, ...works: readonly (LongWork | null)[]) => {
    let yielding: string[] = [];
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) {
      clock.advance(STEP_MS);
      yielding = groups.filter((_, at) => works[at] && shares[at]!.mustYield(works[at]));
    }
    return yielding;
  };
  return { lines, shares, work };
}

test('the oldest work has the slot, and the next gets it when that ends, dies or hangs', () => {
  const { work } = aMachine(2, 'a', 'b', 'c');
  work(STEP_MS, null, null, 'build');
  work(STEP_MS, null, 'copy', 'build');
  deepEqual(work(SETTLE_MS, 'build', 'copy', 'build'), ['a', 'b']);
  deepEqual(work(SETTLE_MS, 'build', 'copy', null), ['a']);
  deepEqual(work(SETTLE_MS, 'build', 'copy', 'build'), ['a', 'c']);
});

test('short work never gives way, and a repair goes before older work', () => {
  const { work } = aMachine(2, 'a', 'b');
  work(SETTLE_MS, 'build');
  deepEqual(work(SLOTS.freeMs, 'build', 'build'), []);
  work(SETTLE_MS, 'build');
  deepEqual(work(SETTLE_MS, 'build', 'repair'), ['a']);
});

test('a larger machine has more slots, and work that begins together is ordered by name', () => {
  deepEqual(aMachine(8, 'c', 'b', 'a').work(SETTLE_MS, 'build', 'build', 'build'), ['c']);
});

test('work that never ends gives up its slot, and goes on', () => {
  const { work } = aMachine(2, 'a', 'b', 'c');
  deepEqual(work(SLOTS.heldMsMax + SETTLE_MS, 'copy', 'build', 'build'), ['c']);
});

test('nodes of one broker group do not wait for each other', () => {
  const { work } = aMachine(2, 'a', 'a');
  work(STEP_MS, 'build');
  deepEqual(work(SETTLE_MS, 'build', 'build'), []);
});

test('brokers on one disk have the same reserve, with room for the segments of all', () => {
  const { lines, shares } = aMachine(2, ...'abcde');
  const devices = ['1', '1', '1', '1', '2'];
  for (const [at, share] of shares.entries()) share.keepsLogOn(devices[at]!);
  for (const [at, line] of ['{', '{"group":7}'].entries()) lines.set(10 + at, { line, atMs: 0 });
  const reserves = shares.map((share, at) =>
    Math.floor(defaultReserveBytes(1000 * GIB, GIB, share.otherSegmentsBytes(devices[at]!)) / GIB),
  );
  deepEqual(reserves, [8, 8, 8, 8, 5]);
  equal(defaultReserveBytes(20 * GIB, GIB, 9 * GIB), 3 * GIB);
});
