/**
 * Sends a classic client from a name server that is not ready to another one. The Java client asks another only once its
 * connection has ended. But a lookup that crosses the end fails with an exception, and the start of a version 4 consumer,
 * which looks up several topics in a row, fails with it. So the connection ends in a pause between lookups.
 */
import type { Clock, Timer } from '../io/clock.ts';
import { DISMISS_MS_MAX, DISMISS_PAUSE_MS } from './limits.ts';

export class ClientRedirect {
  readonly #clock: Clock;
  readonly #end: () => void;
  #openCount = 0;
  /** From this time on, the connection ends without waiting for a pause. null: the client may stay. */
  #dueAtMs: number | null = null;
  #timer: Timer | null = null;

  constructor(clock: Clock, end: () => void) {
    this.#clock = clock;
    this.#end = end;
  }

  onLookup(): void {
    this.#openCount++;
    this.#timer?.cancel();
  }

  /** @param notBeforeMs until this time lookups are held back, so they follow each other slowly */
  onAnswer(outcome: 'ready' | 'known' | 'refused', notBeforeMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (outcome === 'ready') this.#dueAtMs = null;
    if (outcome === 'refused') this.#dueAtMs ??= Math.max(nowMs, notBeforeMs) + DISMISS_MS_MAX;
    if (--this.#openCount > 0 || this.#dueAtMs === null) return;
    // By the next turn the answer has been written.
    if (nowMs >= this.#dueAtMs) setImmediate(this.#end);
    else this.#timer = this.#clock.setTimer(DISMISS_PAUSE_MS, this.#end);
  }

  /** Called when the connection has closed. */
  cancel(): void {
    this.#timer?.cancel();
  }
}
