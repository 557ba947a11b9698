import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../../../base/units.ts';
import { RowWriter } from '../../kv/row-codec.ts';
import type { InFlight } from '../values.ts';
import { unclaimedDelivery } from './deliveries.ts';
import { decodeInFlight, encodeInFlight, outlineOf } from './in-flight-row.ts';

const PLAIN = unclaimedDelivery({ attempts: 2, atMs: 5, queueOffset: QueueOffset(7) });

test('the marks of a delivery share one byte, in which a suspension keeps its released value', () => {
  const marked: readonly (readonly [InFlight, number])[] = [
    [{ ...PLAIN, isSuspended: true }, 1],
    [{ ...PLAIN, isSuspect: true }, 2],
    [{ ...PLAIN, isSuspended: true, isSuspect: true }, 3],
  ];
  for (const [delivery, marks] of marked) {
    const run = { shared: delivery, offsets: [delivery.queueOffset] };
    const row = encodeInFlight(new RowWriter(), run);
    equal(row.at(-1), marks);
    deepEqual(decodeInFlight(row, delivery.queueOffset), run);
  }
});

test('a run keeps its offsets and its deadline, whichever optional fields its row has', () => {
  for (const shared of [PLAIN, { ...PLAIN, relay: 'boot' }, { ...PLAIN, isSuspended: true }]) {
    for (const offsets of [[7], [6, 7], [0, 2, 7]]) {
      const run = { shared, offsets: offsets.map((each) => QueueOffset(each)) };
      const row = encodeInFlight(new RowWriter(), run);
      deepEqual(decodeInFlight(row, PLAIN.queueOffset), run);
      deepEqual(outlineOf(row), { count: offsets.length, dueMs: 5 });
    }
  }
});

test('a row keeps the attempts that are in doubt', () => {
  const doubts = ['shop', '商店'].map((clientId) => ({
    clientId,
    deliveryId: '1.2',
    invisibleUntilMs: 3,
  }));
  const run = { shared: { ...PLAIN, doubts }, offsets: [PLAIN.queueOffset] };
  const row = encodeInFlight(new RowWriter(), run);
  deepEqual(decodeInFlight(row, PLAIN.queueOffset), run);
  equal(outlineOf(row).count, 1);
});
