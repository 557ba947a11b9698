import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LogIndex } from '../../base/units.ts';
import type { StoredEntry } from './commit-log.ts';
import { UNCOMMITTED_CACHE_FACTOR } from './limits.ts';
import { TailCache } from './tail-cache.ts';

test('keeps all unsynced entries, many uncommitted ones and few committed ones', () => {
  const cache = new TailCache(2, LogIndex(1));
  for (let index = 1; index <= 100; index++) {
    cache.append({ desc: { index }, bytes: new Uint8Array(1) } as unknown as StoredEntry);
  }
  for (const [durable, commit, keptBytes] of [
    [10, 20, 90],
    [100, 20, 2 * UNCOMMITTED_CACHE_FACTOR],
    [100, 95, 5],
    [100, 100, 2],
  ] as const) {
    cache.shrink(LogIndex(durable), LogIndex(commit));
    equal(cache.sizeBytes, keptBytes);
  }
});
