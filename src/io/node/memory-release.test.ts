import { equal, ok } from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { open } from 'lmdb';
import { KIB } from '../../base/sizes.ts';
import { loadMemoryRelease } from './memory-release.ts';

const ROW_COUNT = 2_000;
const ROW_SIZE_BYTES = 4 * KIB;
const skip = process.platform !== 'linux' && 'it needs Linux';

function mappedBytes(): number {
  const maps = readFileSync('/proc/self/smaps', 'latin1').matchAll(/data\.mdb\n.*?^Rss: +(\d+)/gms);
  return [...maps].reduce((sum, [, kib]) => sum + Number(kib) * KIB, 0);
}

test('the pages of a database leave the process, and no row changes', { skip }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft with blanks é-'));
  const database = open<Buffer, number>({ path: directory, encoding: 'binary', noSubdir: false });
  t.after(async () => {
    await database.close();
    rmSync(directory, { recursive: true });
  });
  const release = loadMemoryRelease();
  const keys = Array.from({ length: ROW_COUNT }, (_, key) => key);
  const rowOf = (key: number) => Buffer.alloc(ROW_SIZE_BYTES, `row ${key}`);
  const areAllWhole = () => keys.every((key) => database.get(key)?.equals(rowOf(key)));

  // LMDB's own thread commits meanwhile.
  const releasing = setInterval(release.unmapDatabasePages, 0);
  for (const key of keys) {
    const committed = database.put(key, rowOf(key));
    if (key % 100 === 99) await committed;
  }
  clearInterval(releasing);
  ok(areAllWhole());
  ok(mappedBytes() >= ROW_COUNT * ROW_SIZE_BYTES);

  release.unmapDatabasePages();
  release.trimHeap();
  equal(mappedBytes(), 0);
  ok(areAllWhole());
});
