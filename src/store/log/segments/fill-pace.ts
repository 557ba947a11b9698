/**
 * Spreads the zeros of the next segment over the time in which the log fills the current one. At full speed they occupy
 * the device for seconds, and every sync of the log waits behind them.
 *
 * The fill advances faster than the log, so it never has more bytes left to write than the current segment has free.
 */
import type { PhysicalOffset } from '../../../base/units.ts';
import type { Clock, Timer } from '../../../io/clock.ts';

/** The next segment is ready when this share of the current one is written. */
export const FILLED_BY_SHARE = 0.75;
/** The longest pause before a step, so that a slow log claims its room soon. A log that has not grown for this long is idle. */
export const FILL_PAUSE_MS_MAX = 100;

interface Pause {
  readonly untilEnd: number;
  readonly timer: Timer;
  readonly resolve: () => void;
}

export class FillPace {
  readonly #clock: Clock;
  readonly #segmentSizeBytes: number;
  #end: PhysicalOffset | null = null;
  /** Monotonic time of the log's last write. */
  #wroteAtMs = Number.NEGATIVE_INFINITY;
  #pause: Pause | null = null;

  constructor(clock: Clock, segmentSizeBytes: number) {
    this.#clock = clock;
    this.#segmentSizeBytes = segmentSizeBytes;
  }

  get isLogIdle(): boolean {
    return this.#clock.monotonicMs() - this.#wroteAtMs >= FILL_PAUSE_MS_MAX;
  }

  /** The first call only sets the end of the log. Each later call also counts as a write. */
  noteEnd(end: PhysicalOffset): void {
    if (this.#end !== null) this.#wroteAtMs = this.#clock.monotonicMs();
    this.#end = end;
    if (this.#pause !== null && end >= this.#pause.untilEnd) this.resume();
  }

  /** Resolves when the segment at `start`, which has `filledBytes` of zeros, may get more. One caller at a time. */
  async beforeStep(start: PhysicalOffset, filledBytes: number): Promise<void> {
    const untilEnd = start - this.#segmentSizeBytes + filledBytes * FILLED_BY_SHARE;
    if (this.isLogIdle || (this.#end ?? 0) >= untilEnd) return;
    await new Promise<void>((resolve) => {
      const timer = this.#clock.setTimer(FILL_PAUSE_MS_MAX, () => this.resume());
      this.#pause = { untilEnd, timer, resolve };
    });
  }

  /** Ends the current pause, if there is one. */
  resume(): void {
    this.#pause?.timer.cancel();
    this.#pause?.resolve();
    this.#pause = null;
  }
}
