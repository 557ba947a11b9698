/** Durations and timestamps of protobuf, from and to milliseconds. */

import { SECOND_MS } from '../../base/durations.ts';
import type { WireTime } from './types.ts';

export const NANOS_PER_MS = 1_000_000;
const NANOS_MAX = 999_999_999;

/**
 * Fractions of a millisecond are dropped.
 *
 * @returns null if it is negative, its nanos are out of range, or it is not a safe integer
 */
export function wireTimeToMs(time: WireTime): number | null {
  const { seconds, nanos } = time;
  if (!Number.isSafeInteger(seconds) || seconds < 0) return null;
  if (nanos < 0 || nanos > NANOS_MAX) return null;
  const ms = seconds * SECOND_MS + Math.floor(nanos / NANOS_PER_MS);
  return Number.isSafeInteger(ms) ? ms : null;
}

export function msToWireTime(ms: number): WireTime {
  const wholeMs = Math.floor(ms);
  const seconds = Math.floor(wholeMs / SECOND_MS);
  return { seconds, nanos: (wholeMs - seconds * SECOND_MS) * NANOS_PER_MS };
}
