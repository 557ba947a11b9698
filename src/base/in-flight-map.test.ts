import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { InFlightMap } from './in-flight-map.ts';

test('it behaves as a Map, order included', () => {
  fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(4), fc.option(fc.tuple(fc.nat()))), { maxLength: 40 }),
      (steps) => {
        const [map, model] = [new InFlightMap<number, object>(), new Map<number, object>()];
        for (const [key, value] of steps) {
          const [seen, wanted] = [map, model].map((each) => {
            if (value === null) each.delete(key);
            else each.set(key, value);
            return [each.size, each.get(key), [...each.keys()], [...each.values()]];
          });
          assert.deepEqual(seen, wanted);
        }
      },
    ),
  );
});
