/** Dates as people write them. A text with two readings is refused. */

import { DAY_MS } from './durations.ts';

const MONTHS =
  'january february march april may june july august september october november december'.split(
    ' ',
  );

/** The start of the day in UTC, or why the text names none: the name of a phrase (src/protocol/phrases/) with its values. */
export type ParsedDay =
  | { readonly startMs: number }
  | {
      readonly why:
        | 'dayUnreadable'
        | 'dayHasTime'
        | 'dayWithoutYear'
        | 'dayAmbiguous'
        | 'noSuchDay';
      readonly values?: { readonly one: string; readonly other: string };
    };

/** Whether the text names a day relative to today. */
export function isRelativeDay(text: string): boolean {
  return /^(today|yesterday|今天|昨天)$/.test(text.normalize('NFKC').trim().toLowerCase());
}

export function parseDay(text: string, nowMs: number): ParsedDay {
  const words = text.normalize('NFKC').trim().toLowerCase();
  const todayMs = Math.floor(nowMs / DAY_MS) * DAY_MS;
  if (words === 'today' || words === '今天') return { startMs: todayMs };
  if (words === 'yesterday' || words === '昨天') return { startMs: todayMs - DAY_MS };
  if (/\d:\d\d/.test(words)) return { why: 'dayHasTime' };
  const parts = words
    .replace(/^(\d{4})(\d\d)(\d\d)$/, '$1-$2-$3')
    .replace(/(?<=\d)(st|nd|rd|th)\b/, '')
    .split(/[\s,./年月日-]+/)
    .filter((part) => part !== '');
  const [first = '', second = '', third = ''] = parts;
  if (!parts.some((part) => /^\d{4}$/.test(part)) && /\d/.test(words))
    return { why: 'dayWithoutYear' };
  if (parts.length !== 3) return { why: 'dayUnreadable' };
  if (/^\d{4}$/.test(first)) return dayOf(first, second, third);
  // Nobody writes the month first with dots.
  if (/^[a-z]/.test(second) || /^\d+\.\s*\d+\./.test(words)) return dayOf(third, second, first);
  const [dayFirst, monthFirst] = [dayOf(third, second, first), dayOf(third, first, second)];
  if (!('startMs' in dayFirst)) return monthFirst;
  if (!('startMs' in monthFirst) || monthFirst.startMs === dayFirst.startMs) return dayFirst;
  return {
    why: 'dayAmbiguous',
    values: { one: dayText(dayFirst.startMs), other: dayText(monthFirst.startMs) },
  };
}

/** Formats a day as `2026-11-20`. */
export function dayText(atMs: number): string {
  return new Date(atMs).toISOString().slice(0, 'yyyy-mm-dd'.length);
}

function dayOf(year: string, month: string, day: string): ParsedDay {
  const named = month.length < 3 ? -1 : MONTHS.findIndex((name) => name.startsWith(month));
  const digits = `${year}-${String(named < 0 ? month : named + 1).padStart(2, '0')}-${day.padStart(2, '0')}`;
  if (!/^\d{4}-\d\d-\d\d$/.test(digits)) return { why: 'dayUnreadable' };
  // Date.parse takes February 30 for a day in March.
  const startMs = Date.parse(`${digits}T00:00Z`);
  return startMs >= 0 && dayText(startMs) === digits ? { startMs } : { why: 'noSuchDay' };
}
