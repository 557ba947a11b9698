/** Draws a 32-bit unsigned integer; the only randomness a pure layer ever sees. */
export interface RandomSource {
  nextU32(): number;
}

/** @returns an integer in [0, bound), bound at most 2^32. The modulo bias is below bound / 2^32. */
export function intBelow(source: RandomSource, bound: number): number {
  return source.nextU32() % bound;
}
