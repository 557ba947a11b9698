/** How far a start looks behind the last good entry. Here segments 1 and 2 are zeros, and segment 3 is intact. */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryDisk } from '../../../../test/memory/memory-disk.ts';
import {
  chainOfSegments,
  openTestLog,
  persisted,
  TEST_DIRECTORY,
  term,
} from '../../../../test/store/log-fixture.ts';
import { identity, SMALL, segmentPath } from '../../../../test/store/repair-fixture.ts';
import { advance, PhysicalOffset } from '../../../base/units.ts';
import { ORIGIN_TIP } from '../segments/log-base.ts';
import { LogPaths } from '../segments/log-paths.ts';
import { scanLog } from './scan.ts';

async function remainsWith(notedAfterGood: number, zerosSizeBytes: number) {
  const chain = chainOfSegments(SMALL, 5);
  const disk = new MemoryDisk();
  const log = await openTestLog(disk, { identity });
  await persisted(log, { hardState: term(1), entries: chain.entries });
  await log.close();
  for (const place of [1, 2]) disk.rot(segmentPath(place), 0, new Uint8Array(SMALL));
  const lastGood = chain.entries.findLast(({ desc }) => desc.physicalOffset < SMALL)!.desc.index;
  const { remains } = await scanLog({
    disk,
    paths: new LogPaths(TEST_DIRECTORY),
    identity: log.identity,
    base: ORIGIN_TIP,
    segments: [0, 1, 2, 3].map((place) => PhysicalOffset(place * SMALL)),
    cleanEnd: null,
    end: { notedIndex: advance(lastGood, notedAfterGood), zerosSizeBytes },
  });
  return remains;
}

test('with every noted entry found, enough zeros end the search', async () => {
  equal(await remainsWith(0, 2 * SMALL), null);
});

test('fewer zeros do not', async () => {
  ok((await remainsWith(0, 2 * SMALL + 1))?.regions.length);
});

test('while a noted entry is missing, no number of zeros does', async () => {
  ok((await remainsWith(1, SMALL))?.regions.length);
});
