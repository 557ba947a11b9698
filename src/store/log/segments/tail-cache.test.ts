import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LogIndex } from '../../../base/units.ts';
import type { StoredEntry } from '../commit-log.ts';
import { COMMITTED_CACHE_SIZE_BYTES_MAX } from '../limits.ts';
import { TailCache } from './tail-cache.ts';

test('keeps all unsynced entries, many uncommitted ones and few committed ones', () => {
  const bytes = new Uint8Array(COMMITTED_CACHE_SIZE_BYTES_MAX / 2);
  const cache = new TailCache(16 * bytes.length, LogIndex(1));
  for (let index = 1; index <= 100; index++) {
    cache.append({ desc: { index }, bytes } as unknown as StoredEntry);
  }
  for (const [durable, commit, keptCount] of [
    [10, 20, 90],
    [100, 20, 16],
    [100, 95, 5],
    [100, 100, 2],
  ] as const) {
    cache.shrink(LogIndex(durable), LogIndex(commit));
    equal(cache.sizeBytes, keptCount * bytes.length);
  }
});
