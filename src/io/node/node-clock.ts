/**
 * The clock of the operating system. A timer without delay runs in the check phase of the event
 * loop, after sockets have been polled once (hazard H26 relies on that).
 */
import type { Clock, Timer } from '../clock.ts';
import { sharedDelayMs } from './shared-wake-ups.ts';

export class NodeClock implements Clock {
  /** The global is a getter, which costs as much as reading the time. */
  readonly #performance = performance;

  monotonicMs(): number {
    return this.#performance.now();
  }

  wallMs(): number {
    return Date.now();
  }

  setTimer(delayMs: number, onFire: () => void, kind?: 'periodic'): Timer {
    if (delayMs <= 0) {
      const immediate = setImmediate(onFire);
      return { cancel: () => clearImmediate(immediate) };
    }
    const timeout = setTimeout(onFire, kind === 'periodic' ? sharedDelayMs(delayMs) : delayMs);
    return { cancel: () => clearTimeout(timeout) };
  }
}
