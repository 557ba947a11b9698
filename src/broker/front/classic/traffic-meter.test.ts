import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { newBrokerCounters } from '../../common/counters.ts';
import { TrafficMeter } from './traffic-meter.ts';

const HOUR_MS = 3_600_000;

test('tools see what came a second, and how much there was when a day began', () => {
  const clock = new ManualClock();
  const counters = newBrokerCounters();
  const meter = new TrafficMeter(clock, counters);
  counters.sent += 18;
  clock.advance(9_000);
  equal(meter.rates('sent'), '2.00 2.00 2.00');
  equal(meter.rates('received'), '0.00 0.00 0.00');
  clock.advance(24 * HOUR_MS);
  counters.sent += 5;
  counters.received += 1;
  const first = meter.mornings;
  deepEqual([first.yesterday.sent, first.today.sent, first.today.received], [0, 18, 0]);
  clock.advance(24 * HOUR_MS);
  const next = meter.mornings;
  deepEqual([next.yesterday.sent, next.today.sent, next.today.received], [18, 23, 1]);
  meter.close();
});
