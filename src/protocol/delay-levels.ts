/** RocketMQ's `messageDelayLevel`: a list of delays, of which a classic client names one by its number. */

import { DAY_MS } from '../base/durations.ts';
import { parseDuration } from '../base/quantities.ts';

export const STANDARD_DELAY_LEVELS = '1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h';

export const DELAY_LEVEL_LIMITS = {
  countMax: 256,
  /** Ten years. */
  delayMsMax: 3_660 * DAY_MS,
} as const;

export function areDelayLevels(levels: string): boolean {
  const { countMax, delayMsMax } = DELAY_LEVEL_LIMITS;
  const words = levels.split(' ');
  const isDelay = (word: string) => /^\d{1,9}[smhd]$/.test(word) && msOf(word) <= delayMsMax;
  return words.length <= countMax && words.every(isDelay);
}

/** @param level from 1. As in RocketMQ, a level beyond the last one means the last one. */
export function delayMsOfLevel(levels: string, level: number): number {
  const words = levels.split(' ');
  return msOf(words[Math.min(level, words.length) - 1] ?? '');
}

function msOf(word: string): number {
  return parseDuration(word, 1) ?? Number.POSITIVE_INFINITY;
}
