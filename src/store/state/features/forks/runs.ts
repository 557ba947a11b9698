/** Which incarnation stored each offset of a queue, or of the log. Pure. */

export interface RunEnd {
  readonly incarnation: number;
  /** One past the last offset that the incarnation stored. */
  readonly end: number;
}

export class Runs {
  /** The incarnation that has stored everything after the last end. */
  readonly current: number;
  readonly #ends: readonly RunEnd[];
  readonly #step: number;

  /** @param ends ordered by incarnation @param step how far a shown offset jumps for each incarnation */
  constructor(ends: readonly RunEnd[], current: number, step: number) {
    this.#ends = ends;
    this.current = current;
    this.#step = step;
  }

  incarnationAt(local: number): number {
    for (const { incarnation, end } of this.#ends) if (local < end) return incarnation;
    return this.current;
  }

  /** One past the last offset that this incarnation or an earlier one stored. */
  endOf(incarnation: number): number {
    if (incarnation >= this.current) return Number.POSITIVE_INFINITY;
    return this.#ends.findLast((each) => each.incarnation <= incarnation)?.end ?? 0;
  }

  /** A number that names the offset in no other incarnation. */
  shown(local: number): number {
    return local + this.#step * this.incarnationAt(local);
  }

  /** The inverse of `shown`; null if the offset was lost in a failover. */
  survivor(shown: number): number | null {
    for (let at = 0; at <= this.#ends.length; at++) {
      const incarnation = this.#ends[at]?.incarnation ?? this.current;
      const local = shown - this.#step * incarnation;
      if (local >= 0 && this.incarnationAt(local) === incarnation) return local;
    }
    return null;
  }
}
