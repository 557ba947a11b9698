/**
 * Decides when queued proposals become an entry. An entry costs every node a sync and several wake-ups, whatever its size,
 * so proposals gather until the previous entry is applied. A lone proposal does not wait.
 */
import type { Clock, Timer } from '../io/clock.ts';
import { GATHER_MS_MAX, GATHER_SIZE_BYTES_MAX } from './limits.ts';
import type { Proposals } from './proposals.ts';

export interface PackSchedulerOptions {
  readonly clock: Clock;
  readonly proposals: Proposals;
  readonly logIsFree: () => boolean;
  /** Whether records arrive one at a time. */
  readonly isSerial: () => boolean;
  /** Never throws. */
  readonly pack: () => void;
}

export class PackScheduler {
  readonly #options: PackSchedulerOptions;
  #state: 'idle' | 'gathering' | 'due' | 'stopped' = 'idle';
  #timer: Timer | null = null;

  constructor(options: PackSchedulerOptions) {
    this.#options = options;
  }

  /** Call it when a proposal is queued, a write has ended or an entry is applied. */
  check(): void {
    const { clock, isSerial, logIsFree, proposals } = this.#options;
    if (this.#state === 'due' || this.#state === 'stopped') return;
    if (proposals.queuedCount === 0 || !logIsFree()) return;
    if (proposals.openCount > 0 && proposals.queuedSizeBytes < GATHER_SIZE_BYTES_MAX) {
      this.#state = 'gathering';
      this.#timer ??= clock.setTimer(GATHER_MS_MAX, this.#pack);
      return;
    }
    this.#state = 'due';
    this.#timer?.cancel();
    // `queueMicrotask` costs more than a promise.
    if (isSerial()) void Promise.resolve().then(this.#pack);
    // The entry then includes what the other sockets have, and the deliveries of the messages that were just applied.
    else this.#timer = clock.setTimer(0, this.#pack);
  }

  stop(): void {
    this.#state = 'stopped';
    this.#timer?.cancel();
  }

  readonly #pack = (): void => {
    if (this.#state === 'stopped') return;
    this.#state = 'idle';
    this.#timer = null;
    this.#options.pack();
  };
}
