import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { typedTimeMs } from '../../src/page/typed-time.ts';

const NOW_MS = Date.UTC(2026, 10, 20, 12);

test('the end of a range includes the whole day, minute or second that it names', () => {
  for (const [text, afterMs] of [
    ['2026-11-20', new Date(2026, 10, 21).getTime()],
    ['2026-11-20 10:03', new Date(2026, 10, 20, 10, 4).getTime()],
    ['2026-11-20T10:03:07+01:00', Date.UTC(2026, 10, 20, 9, 3, 8)],
    ['2026-11-20T10:03:07.250Z', Date.UTC(2026, 10, 20, 10, 3, 7, 251)],
    ['2h', Date.UTC(2026, 10, 20, 10) + 1],
  ] as const) {
    equal(typedTimeMs(text, NOW_MS, true), afterMs - 1, text);
  }
});

test('a typed time is local unless it names a zone, or is an age', () => {
  for (const [text, atMs] of [
    ['2026-11-20', new Date(2026, 10, 20).getTime()],
    ['2026-11-20 10:03', new Date(2026, 10, 20, 10, 3).getTime()],
    ['2026-11-20T10:03Z', Date.UTC(2026, 10, 20, 10, 3)],
    ['2026-11-20 10:03 -05:00', Date.UTC(2026, 10, 20, 15, 3)],
    ['2h ago', Date.UTC(2026, 10, 20, 10)],
    ['-2h', Date.UTC(2026, 10, 20, 10)],
    ['2026-02-30', null],
    ['30', null],
    ['', null],
  ] as const) {
    equal(typedTimeMs(text, NOW_MS), atMs, text);
  }
});
