/** Options that name a moment, as a date or as an age, or a place in a queue. */
import { ambiguityOf, parseAge, parseTime } from '../../base/quantities.ts';
import type { ResetTarget } from '../../protocol/broker-api.ts';
import { usageError } from './cli-error.ts';

export function parsePastTime(option: string, text: string, nowMs: number): number {
  const atMs = parseTime(text);
  if (atMs !== null) return atMs;
  const ageMs = parseAge(text);
  if (ageMs !== null) return Math.max(0, Math.floor(nowMs) - ageMs);
  throw usageError(
    `${option} '${text}' is not a time`,
    ambiguityOf(text, 'duration') ??
      'give a date such as 2026-11-20T10:03:00Z (UTC without a zone), or an age such as 2h',
  );
}

export type Place = ResetTarget | { readonly kind: 'ago'; readonly agoMs: number };

export function parsePlace(option: string): (text: string) => Place {
  return (text) => {
    const word = text.trim().toLowerCase();
    if (word === 'earliest' || word === 'latest') return { kind: word };
    if (/^\d{1,15}$/.test(word)) return { kind: 'offset', offset: Number(word) };
    const agoMs = parseAge(text);
    if (agoMs !== null) return { kind: 'ago', agoMs };
    const atMs = parseTime(text);
    if (atMs !== null) return { kind: 'time', atMs };
    throw usageError(
      `${option} '${text}' is not a position`,
      ambiguityOf(text, 'duration') ??
        "earliest, latest, an offset, '2h ago', or a time as 2026-11-20T10:03:00Z",
    );
  };
}

export function targetOf(place: Place, nowMs: number): ResetTarget {
  return place.kind === 'ago' ? { kind: 'time', atMs: Math.max(0, nowMs - place.agoMs) } : place;
}
