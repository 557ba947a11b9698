import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { OffsetMap } from './offset-map.ts';

test('an offset map behaves like a map, also below zero and beyond 32 bits', () => {
  const aStep = fc.tuple(fc.boolean(), fc.integer({ min: -9, max: 9 }));
  fc.assert(
    fc.property(fc.constantFrom(0, 2 ** 40), fc.array(aStep, { size: 'medium' }), (base, steps) => {
      const [map, model] = [new OffsetMap<object>(), new Map<number, object>()];
      for (const step of steps) {
        const [isSet, distance] = step;
        for (const each of [map, model]) {
          if (isSet) each.set(base + distance, step);
          else each.delete(base + distance);
        }
        equal(map.size, model.size);
        for (let at = base - 9; at <= base + 9; at++) equal(map.get(at), model.get(at));
      }
    }),
  );
});
