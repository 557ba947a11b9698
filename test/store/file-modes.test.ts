/** Whatever holds messages or secrets is created for its owner only, also under a umask that hides nothing. */
import { deepEqual, equal } from 'node:assert/strict';
import { chmodSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { KIB } from '../../src/base/sizes.ts';
import { NodeDisk } from '../../src/io/node/disk/node-disk.ts';
import { LmdbKvStore } from '../../src/store/state/kv/lmdb-kv-store.ts';

function openDirectory(t: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), 'mq-raft-modes-'));
  chmodSync(root, 0o755);
  const before = process.umask(0);
  t.after(() => {
    process.umask(before);
    rmSync(root, { recursive: true });
  });
  return root;
}

function modesIn(root: string): Readonly<Record<string, string>> {
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' });
  return Object.fromEntries(
    names.map((name) => [name, (statSync(join(root, name)).mode & 0o777).toString(8)]),
  );
}

test('each way in which the disk creates something closes it to others', async (t) => {
  const root = openDirectory(t);
  const disk = new NodeDisk();
  await disk.makeDirectory(root);
  await disk.makeDirectory(join(root, 'a/b'));
  await disk.writeFile(join(root, 'whole'), new Uint8Array(1));
  await disk.writeAt(join(root, 'part'), 0, new Uint8Array(1));
  await disk.preallocate(join(root, 'segment'), 64 * KIB, new AbortController().signal);
  deepEqual(modesIn(root), { a: '700', 'a/b': '700', whole: '600', part: '600', segment: '600' });
  equal(statSync(root).mode & 0o777, 0o755, 'what exists keeps its mode');
});

test('the files of a database are closed to others', async (t) => {
  const root = openDirectory(t);
  await new LmdbKvStore(root).close();
  deepEqual(modesIn(root), { 'data.mdb': '600', 'lock.mdb': '600' });
});
