import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { Slab } from './slab.ts';

test('the parts of a slab have their sizes and share no byte', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(100), { size: 'medium' }), (sizes) => {
      const slab = new Slab(64);
      deepEqual(
        sizes.map((size, at) => slab.take(size).fill(at)),
        sizes.map((size, at) => new Uint8Array(size).fill(at)),
      );
    }),
  );
});
