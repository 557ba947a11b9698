import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../../base/sizes.ts';
import { LogIndex } from '../../../base/units.ts';
import { DIGEST_REST_FACTOR } from './limits.ts';
import { rangeDigest } from './range-digest.ts';

/** The pauses between three reads of 1 MiB at 20 MiB a second, if hashing each takes `hashMs`. */
async function pausesMsOf(hashMs: number): Promise<number[]> {
  let nowMs = 0;
  const pausesMs: number[] = [];
  const clock = {
    monotonicMs: () => nowMs,
    wallMs: () => nowMs,
    setTimer(delayMs: number, onFire: () => void) {
      pausesMs.push(delayMs);
      const handle = setImmediate(onFire);
      return { cancel: () => clearImmediate(handle) };
    },
  };
  const entries = Object.assign([] as Uint8Array[], {
    *[Symbol.iterator]() {
      nowMs += hashMs;
      yield new Uint8Array(1);
    },
  });
  const good = { kind: 'good', sizeBytes: MIB, isFromDevice: true, wasFlaky: false } as const;
  const log = { check: async (lastIndex: LogIndex) => ({ ...good, lastIndex, entries }) };
  const { signal } = new AbortController();
  const range = { from: LogIndex(1), to: LogIndex(3), bytesPerSecondMax: 20 * MIB, signal };
  await rangeDigest(log, clock, range);
  return pausesMs;
}

test('a fast processor hashes at the rate in bytes', async () => {
  deepEqual(await pausesMsOf(1), [50, 50]);
});

test('a slow or throttled processor keeps most of its time for other work', async () => {
  deepEqual(await pausesMsOf(40), [40 * DIGEST_REST_FACTOR, 40 * DIGEST_REST_FACTOR]);
});
