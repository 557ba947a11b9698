import { deepEqual, equal, notEqual, throws } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { Loan } from './loan.ts';
import { KIB, MIB } from './sizes.ts';

test('open loans keep their bytes, however others grow and end', () => {
  const steps = fc.array(fc.tuple(fc.nat(3), fc.option(fc.nat(3 * KIB), { freq: 3 })));
  fc.assert(
    fc.property(steps, (all) => {
      const open = new Map<number, { loan: Loan; expected: number[] }>();
      for (const [value, [key, sizeBytes]] of all.entries()) {
        const { loan, expected } = open.get(key) ?? { loan: new Loan(0), expected: [] };
        open.set(key, { loan, expected });
        if (sizeBytes === null) {
          loan.end();
          open.delete(key);
        } else {
          const at = loan.extend(sizeBytes);
          loan.bytes.fill(value, at, at + sizeBytes);
          expected.push(...Array<number>(sizeBytes).fill(value));
        }
        for (const each of open.values()) deepEqual(each.loan.used, Uint8Array.from(each.expected));
      }
    }),
  );
});

test('an ended loan is overwritten, refuses any use, and gives its memory to the next', () => {
  const loan = new Loan(100 * KIB);
  loan.bytes.write('paid', loan.extend(4));
  const stale = loan.used;
  loan.end();
  deepEqual([...stale], [0xdd, 0xdd, 0xdd, 0xdd]);
  throws(() => loan.end(), /after its end/);
  throws(() => loan.used, /after its end/);
  equal(new Loan(70 * KIB).used.buffer, stale.buffer);
  notEqual(new Loan(70 * KIB).used.buffer, stale.buffer);
});

test('spare memory is bounded', () => {
  for (const [sizeBytes, keptCount] of [
    [4 * MIB, 2],
    [4 * MIB + 1, 0],
  ] as const) {
    const borrow = () => Array.from({ length: 4 }, () => new Loan(sizeBytes));
    const loans = borrow();
    const memories = new Set(loans.map(({ bytes }) => bytes));
    for (const loan of loans) loan.end();
    equal(borrow().filter(({ bytes }) => memories.has(bytes)).length, keptCount);
  }
});
