/** Time zones by their IANA names. The rules come from the runtime, so two processes may disagree about them. */

import { DAY_MS } from './durations.ts';

function formatOf(timeZone: string): Intl.DateTimeFormat {
  return new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
}

/** Abbreviations are refused: CST is Chicago to the runtime, and Beijing to many users. */
export function isTimeZone(name: string): boolean {
  if (!/^(UTC|[A-Za-z]+(\/[\w+-]+){1,2})$/.test(name)) return false;
  try {
    formatOf(name);
    return true;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return false;
  }
}

/** @returns a function that tells how long before midnight UTC a day (counted from 1970) begins in the zone */
export function dayLeadsIn(timeZone: string): (day: number) => number {
  const format = formatOf(timeZone);
  const offsetAt = (atMs: number): number => {
    const [, sign = '+', hours = 0, minutes = 0] =
      /GMT([+-])(\d\d):(\d\d)/.exec(format.format(atMs)) ?? [];
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  };
  return (day) => {
    const midnightMs = day * DAY_MS;
    // Where the clocks change near midnight, midnight can be skipped or occur twice.
    const offsets = [offsetAt(midnightMs - DAY_MS), offsetAt(midnightMs + DAY_MS)];
    return Math.max(...offsets.filter((offsetMs) => offsetAt(midnightMs - offsetMs) >= offsetMs));
  };
}
