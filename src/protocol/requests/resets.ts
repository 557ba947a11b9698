/** The parts of an offset reset that broker groups and operators exchange. */
import { field, u64, type ValueOf } from '../wire/record-fields.ts';
import { discardCounts, sumOfDiscards } from './discards.ts';

/** The messages that a reset skips, and `againCount` finished ones that it brings back. */
export const resetCounts = { ...discardCounts, againCount: field(10, u64) };

export type ResetCounts = ValueOf<typeof resetCounts>;

export function sumOfResets(parts: readonly ResetCounts[]): ResetCounts {
  const againCount = parts.reduce((sum, part) => sum + part.againCount, 0);
  return { ...sumOfDiscards(parts), againCount };
}
