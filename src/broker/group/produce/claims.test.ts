import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { Claims } from './claims.ts';
import type { Attempt } from './recent-sends.ts';

const attempts = ['t', 'u'].flatMap((topic) =>
  ['1', '2'].flatMap((messageId) =>
    ['a', 'b'].map((who) => ({ message: { topic, messageId }, who }) as Attempt),
  ),
);

test('a claim belongs to one topic, id and sender until it is released', () => {
  // Shared by all runs, so that the map is renewed several times.
  const claims = new Claims();
  const model = new Map<Attempt, Promise<void>>();
  const aStep = fc.tuple(fc.constantFrom(...attempts), fc.nat(3));
  fc.assert(
    fc.property(fc.array(aStep, { minLength: 300 }), (steps) => {
      for (const [attempt, action] of steps) {
        if (action === 0) {
          model.set(attempt, Promise.resolve());
          claims.add(attempt, model.get(attempt)!);
        } else {
          model.delete(attempt);
          claims.release(attempt);
        }
        for (const [at, each] of attempts.entries()) {
          const otherSender = attempts[at ^ 1]!;
          assert.equal(claims.get(each), model.get(each));
          assert.equal(claims.hasId(each), model.has(each) || model.has(otherSender));
        }
      }
    }),
  );
});
