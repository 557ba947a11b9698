/** A rate limit in bytes per second, shared by all callers in order of arrival. Unused time earns no credit. */
import type { Clock } from '../io/clock.ts';
import { Pauses } from './pauses.ts';

export class ByteRate {
  readonly #clock: Clock;
  readonly #bytesPerSecond: number;
  readonly #pauses: Pauses;
  /** The monotonic time from which the rate allows the next bytes. */
  #freeAtMs = 0;

  constructor(clock: Clock, bytesPerSecond: number) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#pauses = new Pauses(clock);
  }

  /** Resolves when the bytes may go. @returns false when the owner has closed */
  async take(sizeBytes: number): Promise<boolean> {
    const nowMs = this.#clock.monotonicMs();
    const fromMs = Math.max(this.#freeAtMs, nowMs);
    this.#freeAtMs = fromMs + (sizeBytes * 1000) / this.#bytesPerSecond;
    // Timers cannot measure less than a millisecond.
    if (fromMs - nowMs < 1) return !this.#pauses.closed;
    return this.#pauses.wait(fromMs - nowMs);
  }

  /** Idempotent. */
  close(): void {
    this.#pauses.close();
  }
}
