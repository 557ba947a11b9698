/** Bounds of a filter in SQL: one look at a message takes a few milliseconds at worst, and microseconds as a rule. */
import { KIB } from '../../base/sizes.ts';

export const SQL_FILTER_LIMITS = {
  /** Characters; every poll sends them. A list of a thousand ids fits. */
  lengthMax: 16 * KIB,
  /** Parentheses and NOTs within one another. */
  depthMax: 64,
  /** Comparisons; a list after IN counts as one. */
  comparisonsMax: 256,
  /** CONTAINS comparisons; the worst case of one takes 0.2 ms. */
  searchesMax: 32,
  /** Characters of a number; a longer text is none. */
  numberLengthMax: 64,
} as const;
