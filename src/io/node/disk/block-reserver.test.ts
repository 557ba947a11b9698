import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { MIB } from '../../../base/sizes.ts';
import { BlockReserver, type Fallocate } from './block-reserver.ts';
import { NodeDisk } from './node-disk.ts';

const SIZE_BYTES = 3 * MIB;
const root = mkdtempSync(join(tmpdir(), 'mq-raft-reserve-'));
after(() => rmSync(root, { recursive: true }));

function aDisk(fallocate?: Fallocate) {
  const directory = mkdtempSync(join(root, 'disk-'));
  const complaints: string[] = [];
  const disk = new NodeDisk({
    reserver: new BlockReserver((why) => complaints.push(why), fallocate),
  });
  /** @returns how the file came about, once it is whole */
  const prepare = async (mayReserve = true, signal = new AbortController().signal) => {
    const path = join(directory, 'segment');
    let way = 'reserved';
    const beforeStep = async () => {
      way = 'filled';
    };
    await disk.preallocate(path, SIZE_BYTES, signal, { mayReserve, beforeStep });
    assert.ok(readFileSync(path).equals(Buffer.alloc(SIZE_BYTES)));
    assert.deepEqual(readdirSync(directory), ['segment']);
    return way;
  };
  return { directory, complaints, prepare };
}

const onLinux = { skip: process.platform !== 'linux' && 'it needs Linux' };

test('a reserved file has all its blocks, and no zeros were written', onLinux, async () => {
  const { directory, complaints, prepare } = aDisk();
  assert.equal(await prepare(), 'reserved');
  assert.ok(statSync(join(directory, 'segment')).blocks * 512 >= SIZE_BYTES);
  assert.deepEqual(complaints, []);
});

test('the error of the real call comes back by its name', onLinux, async () => {
  const complaints: string[] = [];
  assert.equal(await new BlockReserver((why) => complaints.push(why)).reserve(-1, MIB), false);
  assert.deepEqual(complaints, ['fallocate failed with EBADF']);
});

test('nothing is reserved unless the caller allows it', async () => {
  const { complaints, prepare } = aDisk(() => assert.fail('reserved'));
  assert.equal(await prepare(false), 'filled');
  await assert.rejects(prepare(true, AbortSignal.abort()), { code: 'ABORTED' });
  assert.deepEqual(complaints, []);
});

test('where the file system cannot reserve, every file is filled, and the reason is told once', async () => {
  const { complaints, prepare } = aDisk(async () => 'ENOTSUP');
  assert.deepEqual([await prepare(), await prepare()], ['filled', 'filled']);
  assert.deepEqual(complaints, ['fallocate failed with ENOTSUP']);
});

test('an interrupted call is tried again for the next file', async () => {
  let callCount = 0;
  const { complaints, prepare } = aDisk(async () => {
    callCount++;
    return 'EINTR';
  });
  assert.deepEqual([await prepare(), await prepare()], ['filled', 'filled']);
  assert.deepEqual([callCount, complaints], [2, []]);
});

for (const code of ['ENOSPC', 'EDQUOT', 'EIO']) {
  test(`${code} is an error of the disk, and leaves no file`, async () => {
    const { directory, complaints, prepare } = aDisk(async () => code);
    await assert.rejects(prepare(), { name: 'DiskError', code });
    assert.deepEqual([readdirSync(directory), complaints], [[], []]);
  });
}
