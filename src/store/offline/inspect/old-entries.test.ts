import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryDisk } from '../../../../test/memory/memory-disk.ts';
import {
  chainOfSegments,
  openTestLog,
  persisted,
  TEST_DIRECTORY,
  TINY_INDEX_SIZES,
  term,
} from '../../../../test/store/log-fixture.ts';
import { identity, SMALL, spoil } from '../../../../test/store/repair-fixture.ts';
import { inspectStore } from './inspect-store.ts';

for (const [place, isIndexed] of [
  ['an old', true],
  ['the last', false],
] as const) {
  test(`inspection says whether a start would read damage in ${place} entry`, async () => {
    const chain = chainOfSegments(SMALL, 6);
    const disk = new MemoryDisk();
    const options = { identity, indexSizes: TINY_INDEX_SIZES };
    const log = await openTestLog(disk, options);
    await persisted(log, { hardState: term(1), entries: chain.entries });
    log.noteCommitIndex(chain.lastIndex);
    await log.close();
    spoil(disk, chain, isIndexed ? 3 : chain.lastIndex);
    const { startup, view } = await inspectStore({
      disk,
      directory: TEST_DIRECTORY,
      signal: new AbortController().signal,
      depth: 'entries',
      isLive: false,
      onDamage: () => {},
      onProgress: () => {},
    });
    deepEqual(view.strays, []);
    ok(startup?.kind === 'refuses');
    equal(startup.isIndexed, isIndexed);
    const [start] = await Promise.allSettled([openTestLog(disk, options)]);
    equal(start.status === 'fulfilled', isIndexed);
  });
}
