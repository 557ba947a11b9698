/** The clock of one node: time passes as on the shared one, and its time of day can be wrong. */
import type { Clock, Timer } from '../../src/io/clock.ts';

export class SettableClock implements Clock {
  readonly #clock: Clock;
  readonly #aheadMs: () => number;

  constructor(clock: Clock, aheadMs: () => number) {
    this.#clock = clock;
    this.#aheadMs = aheadMs;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  wallMs(): number {
    return this.#clock.wallMs() + this.#aheadMs();
  }

  setTimer(delayMs: number, onFire: () => void): Timer {
    return this.#clock.setTimer(delayMs, onFire);
  }
}
