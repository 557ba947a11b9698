/** Limits operations per second, evenly spread. */
import { delay } from '../../io/pause.ts';
import type { Invocation } from './invocation.ts';

export class Pace {
  readonly #invocation: Invocation;
  readonly #perSecond: number;
  #nextAtMs: number;

  constructor(invocation: Invocation, perSecond: number) {
    this.#invocation = invocation;
    this.#perSecond = perSecond;
    this.#nextAtMs = invocation.environment.clock.monotonicMs();
  }

  /** Waits until `count` more operations are allowed. Rejects when the command is interrupted. */
  async take(count: number): Promise<void> {
    const { environment, signal } = this.#invocation;
    const nowMs = environment.clock.monotonicMs();
    const atMs = Math.max(this.#nextAtMs, nowMs);
    this.#nextAtMs = atMs + (count * 1_000) / this.#perSecond;
    if (atMs > nowMs) await delay(environment.clock, atMs - nowMs, signal);
    signal.throwIfAborted();
  }
}
