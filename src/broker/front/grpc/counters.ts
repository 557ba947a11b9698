/** The endpoint's failures since it started, for the metrics. Messages are counted by the broker (broker/common/counters.ts). */

export interface EndpointCounts {
  /** Requests that were not answered OK, by status code. Bounded by the number of codes. */
  readonly rejectedByCode: ReadonlyMap<number, number>;
  /** Background calls that failed or found the queue full. */
  readonly backgroundFailures: number;
  /** Requests that hit a bug; each is logged with its stack. */
  readonly unexpectedErrors: number;
}

export class EndpointCounters implements EndpointCounts {
  backgroundFailures = 0;
  unexpectedErrors = 0;
  readonly #rejectedByCode = new Map<number, number>();

  get rejectedByCode(): ReadonlyMap<number, number> {
    return this.#rejectedByCode;
  }

  countRejection(code: number): void {
    this.#rejectedByCode.set(code, (this.#rejectedByCode.get(code) ?? 0) + 1);
  }
}
