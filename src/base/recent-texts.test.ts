import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { textIn } from './recent-texts.ts';

test('any bytes decode as UTF-8 does, whatever was decoded before', () => {
  const byte = fc.constantFrom(0, 0x61, 0x62, 0xc3, 0xa9, 0xe9);
  const piece = fc.oneof(fc.array(byte, { maxLength: 3 }), fc.array(byte, { minLength: 28 }));
  const decodes = (values: number[]) => {
    const text = textIn(Buffer.from([1, ...values, 2]), 1, 1 + values.length);
    equal(text, Buffer.from(values).toString());
  };
  fc.assert(fc.property(piece, decodes), { numRuns: 2_000 });
});
