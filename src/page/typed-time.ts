/** Times as users type them: the forms of the command line, but in the browser's time zone unless they name one. */
import { parseAge, parseTime } from '../base/quantities.ts';
import { restOfNamedMs } from '../base/range-end.ts';

/**
 * A date, or an age such as `2h`; null if it is neither.
 *
 * @param isEnd the time ends a range
 */
export function typedTimeMs(text: string, nowMs: number, isEnd = false): number | null {
  const firstMs = parseTime(text);
  if (firstMs === null) {
    const ageMs = parseAge(text);
    return ageMs === null ? null : Math.max(0, nowMs - ageMs);
  }
  const utcMs = firstMs + (isEnd ? restOfNamedMs(text) : 0);
  const hasZone = /:.*[zu+-]/i.test(text.normalize('NFKC'));
  return Math.max(0, hasZone ? utcMs : Date.parse(new Date(utcMs).toISOString().slice(0, -1)));
}
