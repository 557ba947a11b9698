/** How late the last ticks were. This measures the event loop without a timer of its own, which would wake an idle process. */
import { TICK_DELAYS_KEPT_MAX } from './limits.ts';

export class TickDelays {
  /** A ring buffer. It starts full of zeros, so that one stall at startup does not set a percentile. */
  readonly #delaysMs = new Float64Array(TICK_DELAYS_KEPT_MAX);
  /** All ticks so far. */
  count = 0;

  add(delayMs: number, tickCount: number): void {
    for (let i = 0; i < tickCount; i++)
      this.#delaysMs[this.count++ % TICK_DELAYS_KEPT_MAX] = delayMs;
  }

  /** @param tickCount the number of last ticks to look at; 0 gives 0 */
  quantileMs(quantile: number, tickCount = TICK_DELAYS_KEPT_MAX): number {
    const length = Math.min(tickCount, TICK_DELAYS_KEPT_MAX);
    const end = this.count % TICK_DELAYS_KEPT_MAX;
    const inOrder = new Float64Array(TICK_DELAYS_KEPT_MAX);
    inOrder.set(this.#delaysMs.subarray(end));
    inOrder.set(this.#delaysMs.subarray(0, end), TICK_DELAYS_KEPT_MAX - end);
    const last = inOrder.subarray(TICK_DELAYS_KEPT_MAX - length);
    return last.sort()[Math.ceil(quantile * length) - 1] ?? 0;
  }
}
