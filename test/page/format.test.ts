import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { HOUR_MS, MINUTE_MS } from '../../src/base/durations.ts';
import { durationText, periodText } from '../../src/page/format.ts';
import { en, zh } from '../../src/page/words.ts';

test('a measured duration has two units, and one that was set has all', () => {
  for (const [ms, measured, set] of [
    [47 * HOUR_MS, '1 day 23 hours', '1 day 23 hours'],
    [24 * HOUR_MS + 30 * MINUTE_MS, '1 day', '1 day 30 minutes'],
    [90_500, '1 minute 30 seconds', '1 minute 30 seconds 500 milliseconds'],
    [1_500, '1 second', '1 second 500 milliseconds'],
    [500, '0 seconds', '500 milliseconds'],
    [0, '0 seconds', '0 seconds'],
  ] as const) {
    deepEqual([durationText(ms, en), periodText(ms, en)], [measured, set]);
  }
  deepEqual([durationText(47 * HOUR_MS, zh), durationText(-5, en)], ['1天 23小时', '0 seconds']);
});
