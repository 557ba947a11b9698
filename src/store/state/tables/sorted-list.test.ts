import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { SortedList } from './sorted-list.ts';

test('it is a sorted array without doubles, whatever comes and goes', () => {
  const step = fc.record({ value: fc.nat(3_000), isAdded: fc.boolean(), count: fc.nat(900) });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), fc.nat(4_000), (steps, bound) => {
      const list = new SortedList<number>((a, b) => a - b);
      const model = new Set<number>();
      for (const { value, isAdded, count } of steps) {
        for (let each = value; each < value + count; each++) {
          if (isAdded === model.has(each)) continue;
          if (isAdded) list.add(each);
          else list.remove(each);
          if (isAdded) model.add(each);
          else model.delete(each);
        }
      }
      const wanted = [...model].sort((a, b) => a - b);
      assert.deepEqual([...list], wanted);
      assert.equal(list.length, wanted.length);
      assert.equal(list.first, wanted[0] ?? null);
      assert.deepEqual(
        [...list.from(bound)],
        wanted.filter((each) => each >= bound),
      );
    }),
    { numRuns: 60 },
  );
});
