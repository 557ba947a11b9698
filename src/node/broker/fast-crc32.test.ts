import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { crc32 as zlibCrc32 } from 'node:zlib';
import fc from 'fast-check';
import { type Crc32, crc32, useCrc32 } from '../../base/crc32.ts';
import { LOAD_AFTER_SIZE_BYTES, loadFastCrc32, useFastCrc32WhenBusy } from './fast-crc32.ts';

/** @returns why the implementation was not taken */
function checksumsWith(t: TestContext, load: () => Crc32): string[] {
  t.after(() => useCrc32(zlibCrc32));
  const whys: string[] = [];
  const loading = t.mock.fn(load);
  useFastCrc32WhenBusy((why) => whys.push(why), loading);
  const large = Buffer.alloc(LOAD_AFTER_SIZE_BYTES - 1, 'some text of 21 bytes');
  crc32(large);
  assert.equal(loading.mock.callCount(), 0);
  fc.assert(
    fc.property(fc.nat(100), fc.nat(2 ** 21), fc.nat(2 ** 32 - 1), (from, sizeBytes, seed) => {
      const bytes = new Uint8Array(large.buffer, from, sizeBytes);
      assert.equal(crc32(bytes, seed), zlibCrc32(bytes, seed));
    }),
  );
  assert.equal(loading.mock.callCount(), 1);
  return whys;
}

test('a busy process loads the fast CRC-32 once, and checksums stay those of zlib', (t) => {
  assert.deepEqual(checksumsWith(t, loadFastCrc32), []);
});

test('an implementation that is missing or wrong is reported and not used', (t) => {
  assert.deepEqual(
    checksumsWith(t, () => assert.fail('no binary')),
    ['no binary'],
  );
  assert.match(checksumsWith(t, () => (bytes) => zlibCrc32(bytes)).join(), /checksums that differ/);
});
