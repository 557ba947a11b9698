import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ByteBuilder } from './byte-builder.ts';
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
