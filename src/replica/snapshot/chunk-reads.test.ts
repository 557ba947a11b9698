import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { LongLine } from '../../../test/memory/long-line.ts';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { MIB } from '../../base/sizes.ts';
import { ChunkReads } from './chunk-reads.ts';
import { CHUNK_MS_MAX, CHUNKS_AHEAD_MAX, SNAPSHOT_LIMITS } from './limits.ts';

const CHUNK_COUNT = 300;

async function transfer(roundTripMs: number, bytesPerSecond: number) {
  const clock = new ManualClock();
  const shape = { delayMs: roundTripMs / 2, bytesPerSecond };
  const [there, back] = [new LongLine(clock, shape), new LongLine(clock, shape)];
  const seen = { openCountMax: 0, slowestMs: 0, linkShare: 0 };
  let openCount = 0;
  const read = async (number: number) => {
    const sinceMs = clock.monotonicMs();
    seen.openCountMax = Math.max(seen.openCountMax, ++openCount);
    await new Promise<void>((arrive) => there.carry(0, () => back.carry(MIB, arrive)));
    openCount--;
    seen.slowestMs = Math.max(seen.slowestMs, clock.monotonicMs() - sinceMs);
    return { kind: 'answer', value: Uint8Array.of(number) } as const;
  };
  const options = { clock, read, firstNumber: 2, chunkCount: CHUNK_COUNT };
  const reads = new ChunkReads(options);
  const reading = (async () => {
    for (let number = 2; number < CHUNK_COUNT; number++) {
      deepEqual(await reads.next(), { kind: 'answer', value: Uint8Array.of(number) });
    }
    seen.linkShare = (1000 * back.carriedBytes) / clock.monotonicMs() / bytesPerSecond;
  })();
  await Promise.all([reading, clock.advanceSettling(CHUNK_COUNT * CHUNK_MS_MAX)]);
  equal(back.carriedBytes, (CHUNK_COUNT - 2) * MIB);
  return seen;
}

test("chunks come in order, once each, and at the sender's rate over a round trip of 100 ms", async () => {
  const { linkShare, openCountMax } = await transfer(100, SNAPSHOT_LIMITS.bytesPerSecondMax);
  ok(linkShare > 0.85, `${linkShare} of the link`);
  equal(openCountMax, CHUNKS_AHEAD_MAX);
});

for (const mibPerSecond of [0.125, 1, 4, 12]) {
  test(`no chunk times out on a link of ${mibPerSecond} MiB/s, which is still filled`, async () => {
    const { slowestMs, linkShare } = await transfer(100, mibPerSecond * MIB);
    ok(slowestMs < CHUNK_MS_MAX, `${slowestMs} ms`);
    ok(linkShare > 0.85, `${linkShare} of the link`);
  });
}
