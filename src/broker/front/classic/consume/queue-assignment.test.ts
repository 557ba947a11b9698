import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ownQueues } from './queue-assignment.ts';

test('each queue has one owner, and no member has two more than another', () => {
  fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 20 }),
      fc.integer({ min: 1, max: 64 }),
      (count, queues) => {
        const members = Array.from({ length: count }, (_, i) => `c${i}`);
        const owned = members.map((member) => ownQueues(members, member, queues));
        deepEqual(
          owned.flat(),
          Array.from({ length: queues }, (_, queueId) => queueId),
        );
        const sizes = owned.map(({ length }) => length);
        deepEqual(Math.max(...sizes) - Math.min(...sizes) <= 1, true);
      },
    ),
  );
});

test('as RocketMQ divides eight queues among three', () => {
  const members = ['a', 'b', 'c'];
  deepEqual(
    members.map((member) => ownQueues(members, member, 8)),
    [
      [0, 1, 2],
      [3, 4, 5],
      [6, 7],
    ],
  );
  deepEqual(ownQueues(members, 'stranger', 8), []);
});
