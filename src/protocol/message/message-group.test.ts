import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { NO_ORDER, orderKeyOf, queueOfGroup } from './message-group.ts';

test('a message group has the queue that RocketMQ gives it', () => {
  const queueCounts = [1, 2, 3, 4, 7, 8, 16, 100, 1024];
  // Guava 31.1, Hashing.consistentHash(group.hashCode(), queueCount).
  const cases: Readonly<Record<string, readonly number[]>> = {
    'order-1': [0, 0, 0, 3, 3, 3, 3, 3, 489],
    'order-2': [0, 0, 2, 2, 2, 2, 11, 46, 184],
    a: [0, 0, 0, 0, 0, 0, 0, 29, 346],
    '': [0, 0, 0, 0, 0, 0, 0, 0, 0],
    'ünïcode 😀': [0, 0, 2, 2, 2, 2, 2, 53, 256],
    'account:42': [0, 0, 2, 3, 6, 6, 11, 32, 346],
    '0': [0, 0, 2, 2, 2, 2, 10, 46, 46],
    polygenelubricants: [0, 1, 2, 2, 2, 2, 2, 58, 185],
    'msg-group-000123': [0, 1, 1, 1, 6, 7, 12, 12, 586],
  };
  for (const [group, wanted] of Object.entries(cases)) {
    const found = queueCounts.map((count) => queueOfGroup(group, count));
    assert.deepEqual(found, wanted, group);
  }
});

test('a message group always has an order key, which is no sign of a tags code', () => {
  fc.assert(
    fc.property(fc.string({ unit: 'grapheme' }), (group) => {
      const key = orderKeyOf(group);
      assert.ok(Number.isInteger(key) && key > NO_ORDER && key < 0xffff_ffff);
    }),
  );
  assert.equal(orderKeyOf(''), 1, 'of the hash 0');
});
