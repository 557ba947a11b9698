/** True time. It goes from timer to timer, and the event loop turns between two. */
import type { Clock, Timer } from '../../../src/io/clock.ts';
import { settled } from '../../memory/manual-clock.ts';
import { TimerQueue } from './timer-queue.ts';

const WALL_START_MS = 1_700_000_000_000;

export class Timeline implements Clock {
  eventCount = 0;
  #nowMs = 0;
  readonly #timers = new TimerQueue();

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return WALL_START_MS + this.#nowMs;
  }

  setTimer(delayMs: number, onFire: () => void): Timer {
    return this.#timers.add(this.#nowMs + Math.max(0, Math.ceil(delayMs)), onFire);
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
      const next = this.#timers.takeNext();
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
