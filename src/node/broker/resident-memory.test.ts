import { deepEqual, equal, fail } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { MIB } from '../../base/sizes.ts';
import { limitResidentMemory, RESIDENT_MEMORY } from './resident-memory.ts';

const { checkMs, growingCheckMs, growingMs, busySizeBytes, growthSizeBytes, trimMs } =
  RESIDENT_MEMORY;

function aProcess(ownBytes: number) {
  const clock = new ManualClock();
  const seen = { ownBytes, mappedBytes: 0, loadCount: 0, unmapCount: 0, trimsAtMs: [] as number[] };
  limitResidentMemory({
    clock,
    residentBytes: () => seen.ownBytes + seen.mappedBytes,
    load: () => {
      seen.loadCount++;
      return {
        unmapDatabasePages: () => {
          seen.mappedBytes = 0;
          seen.unmapCount++;
        },
        trimHeap: () => void seen.trimsAtMs.push(clock.monotonicMs()),
      };
    },
    onUnavailable: fail,
  });
  return { clock, seen };
}

test('an idle broker never loads the package', () => {
  const { clock, seen } = aProcess(busySizeBytes - 1);
  clock.advance(10 * trimMs);
  equal(seen.loadCount, 0);
});

test('a busy broker that does not grow is left alone', () => {
  const { clock, seen } = aProcess(busySizeBytes);
  clock.advance(10 * trimMs);
  equal(seen.unmapCount, 1);
});

test('however its pages are read, a busy broker keeps few of them mapped and trims rarely', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(6 * MIB), { minLength: 1, size: 'large' }), (reads) => {
      const { clock, seen } = aProcess(busySizeBytes);
      for (const sizeBytes of reads) {
        seen.mappedBytes += sizeBytes;
        clock.advance(checkMs);
        equal(seen.mappedBytes < growthSizeBytes, true);
      }
      equal(seen.loadCount, 1);
      const gapsMs = seen.trimsAtMs.slice(1).map((atMs, i) => atMs - seen.trimsAtMs[i]!);
      equal(Math.min(...gapsMs) >= trimMs, true);
    }),
  );
});

test('a broker is checked often while it grows, and rarely afterwards', () => {
  const { clock, seen } = aProcess(busySizeBytes);
  const growFor = (ms: number) => {
    seen.mappedBytes = growthSizeBytes;
    clock.advance(ms);
    return seen.mappedBytes;
  };
  equal(growFor(checkMs), 0);
  equal(growFor(growingCheckMs), 0);
  clock.advance(growingMs);
  equal(growFor(growingCheckMs), growthSizeBytes);
  equal(growFor(checkMs), 0);
});

test('a missing package is reported once', () => {
  const clock = new ManualClock();
  const whys: string[] = [];
  limitResidentMemory({
    clock,
    residentBytes: () => busySizeBytes,
    load: () => fail('no binary'),
    onUnavailable: (why) => whys.push(why),
  });
  clock.advance(10 * checkMs);
  deepEqual(whys, ['no binary']);
});
