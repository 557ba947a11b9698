import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { indexOfByte, KnownText, printableEnd, tokenEnd } from './byte-scan.ts';
import { viewOf } from './bytes.ts';

const EDGES = [
  0x00, 0x01, 0x02, 0x1f, 0x20, 0x21, 0x22, 0x23, 0x5c, 0x7b, 0x7c, 0x7e, 0x7f, 0x80, 0x81, 0xff,
];
const aByte = fc.oneof(fc.constantFrom(...EDGES), fc.nat(0xff));
const aRange = fc
  .tuple(
    fc.array(fc.oneof({ arbitrary: fc.constant(0x61), weight: 4 }, aByte), { size: 'medium' }),
    fc.nat(5),
    fc.nat(5),
  )
  .map(([list, before, after]) => ({
    list,
    view: viewOf(Uint8Array.from([...Array(before).fill(0), ...list, ...Array(after).fill(0)])),
    from: before,
    to: before + list.length,
  }));

test('searches by words find what searches by bytes find', () => {
  fc.assert(
    fc.property(aRange, aByte, ({ list, view, from, to }, byte) => {
      const placeOf = (found: number) => (found < 0 ? to : from + found);
      equal(indexOfByte(view, byte, from, to), placeOf(list.indexOf(byte)));
      equal(printableEnd(view, from, to), placeOf(list.findIndex((b) => b < 0x20 || b > 0x7e)));
      const endsToken = (b: number) => b < 0x23 || b > 0x7b || b === 0x5c;
      equal(tokenEnd(view, from, to), placeOf(list.findIndex(endsToken)));
    }),
    { numRuns: 5_000 },
  );
});

test('a known text compares as a string does', () => {
  const aText = fc.string({ unit: fc.constantFrom('a', 'b'), maxLength: 14, size: 'max' });
  fc.assert(
    fc.property(aText, aText, aText, (common, ownRest, otherRest) => {
      const [own, other] = [common + ownRest, common + otherRest];
      const view = viewOf(Buffer.from(`b${other}a`));
      const text = new KnownText(own);
      equal(text.isAt(view, 1, 1 + other.length), other === own);
      equal(text.beginsAt(view, 1, 1 + other.length), other.startsWith(own));
    }),
    { numRuns: 5_000 },
  );
});

test('a known text of any length differs from itself with any one byte changed', () => {
  for (let length = 1; length <= 33; length++) {
    const text = new KnownText('a'.repeat(length));
    for (let at = 0; at < length; at++) {
      for (const byte of EDGES) {
        const bytes = Buffer.alloc(length, 'a').fill(byte, at, at + 1);
        equal(text.isAt(viewOf(bytes), 0, length), false);
      }
    }
  }
});
