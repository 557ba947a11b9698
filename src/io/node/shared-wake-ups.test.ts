import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { sharedDelayMs } from './shared-wake-ups.ts';

test('timers that are set at different moments fire together, within their period', () => {
  const dueMs = [4_999, 5_000, 5_003, 5_400].map((nowMs) => nowMs + sharedDelayMs(1_000, nowMs));
  deepEqual(dueMs, [6_000, 6_000, 6_000, 6_000]);
});

test('a short period is kept', () => {
  equal(sharedDelayMs(100, 5_450), 100);
});
