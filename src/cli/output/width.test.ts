import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { cell, leftColumns, plainPaint, tableLines } from './text.ts';
import { displayWidth, shortened } from './width.ts';

test('columns line up with Chinese text and combining marks', () => {
  const rows = ['订单', 'e\u0301', 'abc'].map((text) => [cell(text), cell('x')]);
  deepEqual(tableLines(leftColumns('a', 'b'), rows, plainPaint), [
    '  a     b',
    '  订单  x',
    '  e\u0301     x',
    '  abc   x',
  ]);
});

test('shortened text fits, and no character is split', () => {
  fc.assert(
    fc.property(
      fc.string({ unit: 'grapheme' }),
      fc.integer({ min: 1, max: 12 }),
      (text, columns) => {
        const short = shortened(text, columns);
        ok(displayWidth(short) <= columns);
        equal(Buffer.from(short).toString(), short);
      },
    ),
  );
});
