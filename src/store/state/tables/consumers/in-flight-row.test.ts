import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../../../base/units.ts';
import { RowWriter } from '../../kv/row-codec.ts';
import type { InFlight } from '../values.ts';
import { unclaimedDelivery } from './deliveries.ts';
import { decodeInFlight, encodeInFlight } from './in-flight-row.ts';

const PLAIN = unclaimedDelivery({ attempts: 2, atMs: 5, queueOffset: QueueOffset(7) });

test('the marks of a delivery share one byte, in which a suspension keeps its released value', () => {
  const marked: readonly (readonly [InFlight, number])[] = [
    [{ ...PLAIN, isSuspended: true }, 1],
    [{ ...PLAIN, isSuspect: true }, 2],
    [{ ...PLAIN, isSuspended: true, isSuspect: true }, 3],
  ];
  for (const [delivery, marks] of marked) {
    const row = encodeInFlight(new RowWriter(), delivery);
    equal(row.at(-1), marks);
    deepEqual(decodeInFlight(row, delivery.queueOffset), delivery);
  }
});

test('a row keeps the attempts that are in doubt', () => {
  const doubts = ['shop', '商店'].map((clientId) => ({
    clientId,
    deliveryId: '1.2',
    invisibleUntilMs: 3,
  }));
  const row = encodeInFlight(new RowWriter(), { ...PLAIN, doubts });
  deepEqual(decodeInFlight(row, PLAIN.queueOffset), { ...PLAIN, doubts });
});
