import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ByteBuilder, copyShort } from './byte-builder.ts';
import { viewOf } from './bytes.ts';

test('a reused builder holds the concatenation of its parts', () => {
  const aPart = fc.oneof(
    fc.string(),
    fc.string({ unit: 'binary' }),
    fc.integer(),
    fc.maxSafeNat(),
    fc.double(),
    fc.uint8Array({ maxLength: 400, size: 'max' }),
  );
  fc.assert(
    fc.property(fc.array(fc.array(aPart)), (uses) => {
      const builder = new ByteBuilder();
      const taken = uses.map((parts) => {
        for (const part of parts) {
          if (typeof part === 'string') builder.text(part);
          else if (typeof part === 'number') builder.decimal(part);
          else builder.copy(viewOf(part), 0, part.length);
        }
        return builder.take();
      });
      const bytesOf = (part: unknown) =>
        part instanceof Uint8Array ? part : Buffer.from(String(part));
      assert.deepEqual(
        taken,
        uses.map((parts) => Buffer.concat(parts.map(bytesOf))),
      );
    }),
  );
});

test('copyShort keeps every bit, also of a NaN or a zero, and writes nothing beside its range', () => {
  const aByte = fc.constantFrom(0x00, 0x01, 0x7f, 0x80, 0xf0, 0xf4, 0xf8, 0xff);
  fc.assert(
    fc.property(fc.array(aByte, { maxLength: 40, size: 'max' }), fc.nat(7), (list, at) => {
      const target = new Uint8Array(at + list.length + 1).fill(9);
      copyShort(viewOf(Uint8Array.of(5, ...list, 5)), 1, viewOf(target), at, list.length);
      assert.deepEqual([...target], [...Array(at).fill(9), ...list, 9]);
    }),
    { numRuns: 20_000 },
  );
});
