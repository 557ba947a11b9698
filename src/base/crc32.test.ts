import assert from 'node:assert/strict';
import { test } from 'node:test';
import { crc32 as native } from 'node:zlib';
import fc from 'fast-check';
import { crc32, crc32Joined, crc32OfBinary, crc32OfRange, crc32OfU32 } from './crc32.ts';

test('checksums of short bytes and of binary texts are those of zlib', () => {
  fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: 300, size: 'max' }),
      fc.nat(0xffff_ffff),
      (bytes, seed) => {
        assert.equal(crc32(bytes, seed), native(bytes, seed));
        const padded = Buffer.concat([Buffer.of(1), bytes, Buffer.of(2)]);
        assert.equal(crc32OfRange(padded, 1, 1 + bytes.length, seed), native(bytes, seed));
        const word = Buffer.concat([bytes], 4);
        assert.equal(crc32OfU32(word.readUInt32BE(), seed), native(word, seed));
        assert.equal(crc32OfBinary(Buffer.from(bytes).toString('latin1')), native(bytes));
      },
    ),
  );
});

test('checksums of long bytes, at any alignment, and of texts are those of zlib', () => {
  const large = Buffer.from(new SharedArrayBuffer(2 ** 21 + 100)).fill('some text of 21 bytes');
  const [sizes, texts] = [fc.nat(2 ** 21), fc.string({ unit: 'binary', size: 'large' })];
  fc.assert(
    fc.property(fc.nat(100), sizes, texts, fc.nat(0xffff_ffff), (from, sizeBytes, text, seed) => {
      const bytes = new Uint8Array(large.buffer, from, sizeBytes);
      assert.equal(crc32(bytes, seed), native(bytes, seed));
      assert.equal(crc32(text, seed), native(text, seed));
    }),
  );
});

test('joining the checksum of a part gives the checksum over that part', () => {
  fc.assert(
    fc.property(fc.nat(300_000), fc.nat(0xff), fc.nat(0xffff_ffff), (sizeBytes, byte, seed) => {
      const part = Buffer.alloc(sizeBytes, byte);
      assert.equal(crc32Joined(seed, native(part), sizeBytes), native(part, seed));
    }),
  );
});
