/** True time. It goes from timer to timer, and the event loop turns between two. */
import type { Clock, Timer } from '../../../src/io/clock.ts';
import { settled } from '../../memory/manual-clock.ts';

const WALL_START_MS = 1_700_000_000_000;

interface Waiting {
  readonly dueMs: number;
  onFire: (() => void) | null;
}

export class Timeline implements Clock {
  eventCount = 0;
  #nowMs = 0;
  /** The next one is last. */
  readonly #waiting: Waiting[] = [];

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return WALL_START_MS + this.#nowMs;
  }

  setTimer(delayMs: number, onFire: () => void): Timer {
    const waiting: Waiting = { dueMs: this.#nowMs + Math.max(0, Math.ceil(delayMs)), onFire };
    let [low, high] = [0, this.#waiting.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#waiting[middle]!.dueMs > waiting.dueMs) low = middle + 1;
      else high = middle;
    }
    this.#waiting.splice(low, 0, waiting);
    return {
      cancel: () => {
        waiting.onFire = null;
      },
    };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.setTimer(ms, resolve));
  }

  async runUntil(work: Promise<void>, eventsMax: number): Promise<void> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    work.then(end, end);
    await settled();
    while (!isOver) {
      const next = this.#waiting.pop();
      if (next === undefined) throw new Error('The run waits, and no timer is left');
      if (next.onFire === null) continue;
      if (++this.eventCount > eventsMax)
        throw new Error(`The run is in a busy loop after ${eventsMax} events`);
      this.#nowMs = next.dueMs;
      next.onFire();
      await settled();
    }
    return work;
  }
}
