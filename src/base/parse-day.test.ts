import { deepEqual, match } from 'node:assert/strict';
import { test } from 'node:test';
import { parseDay } from './parse-day.ts';

const NOW_MS = Date.parse('2026-11-21T00:00:01Z');

test('parseDay() reads a date however it is written', () => {
  const forms = `2026-11-20|2026/11/20|2026.11.20|20261120|2026年11月20日|２０２６-１１-２０|20.11.2026|20/11/2026|11/20/2026|
    20 Nov 2026|20th November 2026|Nov 20, 2026|20-nov-2026|2026 Nov 20| Yesterday |昨天`;
  for (const text of forms.split('|'))
    deepEqual(parseDay(text, NOW_MS), { startMs: Date.parse('2026-11-20') }, text);
  for (const text of ['2026-2-3', '3.2.2026'])
    deepEqual(parseDay(text, NOW_MS), { startMs: Date.parse('2026-02-03') }, text);
});

test('parseDay() says why a text is no day', () => {
  const cases = [
    ['03/04/2026', /dayAmbiguous.*2026-04-03.*2026-03-04/],
    ['2026-02-30', /noSuchDay/],
    ['2026-20-11', /noSuchDay/],
    ['0000-01-01', /noSuchDay/],
    ['2026-11-20T10:00Z', /dayHasTime/],
    ['20.11.26', /dayWithoutYear/],
    ['2026-11', /dayUnreadable/],
    ['monday', /dayUnreadable/],
    ['', /dayUnreadable/],
  ] as const;
  for (const [text, want] of cases) match(JSON.stringify(parseDay(text, NOW_MS)), want, text);
});
