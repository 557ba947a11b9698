import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { writeText } from './binary-string.ts';
import { viewOf } from './bytes.ts';
import { RepeatedText } from './repeated-text.ts';

test('each text is read as it was written, whatever came before it', () => {
  const aText = fc.oneof(
    fc.constantFrom('', 'orders', 'orderz', 'ordérs'),
    fc.string({ unit: 'grapheme', maxLength: 80, size: 'max' }),
  );
  fc.assert(
    fc.property(fc.array(aText, { size: 'medium' }), (texts) => {
      const repeated = new RepeatedText();
      const bytes = Buffer.alloc(4_096);
      for (const text of texts) {
        equal(repeated.read(viewOf(bytes), 3, 3 + writeText(bytes, 3, text)), text);
      }
    }),
  );
});
