/** Limits of an SQL filter: evaluating it for one message takes a few milliseconds at worst, and usually microseconds. */
import { KIB } from '../../base/sizes.ts';

export const SQL_FILTER_LIMITS = {
  /** The length in characters. Every poll sends the filter. A list of a thousand ids fits. */
  lengthMax: 16 * KIB,
  /** The nesting depth of parentheses and NOTs. */
  depthMax: 64,
  /** Comparisons; a list after IN counts as one. */
  comparisonsMax: 256,
  /** CONTAINS comparisons; the worst case of one takes 0.2 ms. */
  searchesMax: 32,
  /** The length of a number in characters. A longer text is not read as a number. */
  numberLengthMax: 64,
} as const;
