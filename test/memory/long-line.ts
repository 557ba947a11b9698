/** One direction of a long line. It takes without limit, so only the sender's own window bounds what is on the way. */
import type { Clock, Timer } from '../../src/io/clock.ts';

/** Read for each piece, so it may change. Pieces never overtake each other. */
export interface LineShape {
  /** One way. */
  delayMs: number;
  bytesPerSecond: number;
}

export class LongLine {
  carriedBytes = 0;
  readonly #clock: Clock;
  readonly #shape: LineShape;
  readonly #underWay: { readonly dueMs: number; readonly arrive: () => void }[] = [];
  #freeAtMs = 0;
  #timer: Timer | null = null;

  constructor(clock: Clock, shape: LineShape) {
    this.#clock = clock;
    this.#shape = shape;
  }

  carry(sizeBytes: number, arrive: () => void): void {
    const { delayMs, bytesPerSecond } = this.#shape;
    const fromMs = Math.max(this.#freeAtMs, this.#clock.monotonicMs());
    this.#freeAtMs = fromMs + (1000 * sizeBytes) / bytesPerSecond;
    this.carriedBytes += sizeBytes;
    this.#underWay.push({ dueMs: this.#freeAtMs + delayMs, arrive });
    if (this.#timer === null) this.#deliver();
  }

  /** Drops the data in transit. */
  clear(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#underWay.length = 0;
    this.#freeAtMs = 0;
  }

  #deliver(): void {
    for (let next = this.#underWay[0]; next !== undefined; next = this.#underWay[0]) {
      const leftMs = next.dueMs - this.#clock.monotonicMs();
      if (leftMs > 0) {
        this.#timer = this.#clock.setTimer(leftMs, () => this.#deliver());
        return;
      }
      this.#underWay.shift();
      next.arrive();
    }
    this.#timer = null;
  }
}
