/** An option that names a moment, as a date or as an age. */
import { ambiguityOf, parseDuration, parseTime } from '../../base/quantities.ts';
import { usageError } from './cli-error.ts';

export function parsePastTime(option: string, text: string, nowMs: number): number {
  const atMs = parseTime(text);
  if (atMs !== null) return atMs;
  // A number without a unit is refused.
  const ageMs = parseDuration(text.replace(/\s+ago\s*$/i, ''), Number.NaN);
  if (ageMs !== null) return Math.max(0, Math.floor(nowMs) - ageMs);
  throw usageError(
    `${option} '${text}' is not a time`,
    ambiguityOf(text, 'duration') ??
      'give a date such as 2026-11-20T10:03:00Z (UTC without a zone), or an age such as 2h',
  );
}
