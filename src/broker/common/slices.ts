/** Long reads yield to the event loop, so that messages do not wait for them. */

import type { Clock } from '../../io/clock.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { METADATA_LIMITS } from './limits/metadata.ts';

/** @throws BrokerError timeout once the signal is aborted: abandoned reads would slow down their own repeats */
export function requireCaller(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw brokerError('callerGaveUp');
}

/** Invariant: at most one pause is pending, and a new slice begins when it ends. */
export class Slices {
  readonly #clock: Clock;
  readonly #signal: AbortSignal | undefined;
  #startMs: number;
  #pause: Promise<void> | null = null;

  constructor(clock: Clock, signal?: AbortSignal) {
    this.#clock = clock;
    this.#signal = signal;
    this.#startMs = clock.monotonicMs();
  }

  get isOver(): boolean {
    return this.#clock.monotonicMs() - this.#startMs >= METADATA_LIMITS.sliceMsMax;
  }

  /** Concurrent readers share the pause and the slice after it. @throws BrokerError as `requireCaller` */
  async pause(): Promise<void> {
    this.#pause ??= new Promise<void>((resolve) => {
      this.#clock.setTimer(0, () => {
        this.#pause = null;
        this.#startMs = this.#clock.monotonicMs();
        resolve();
      });
    });
    await this.#pause;
    requireCaller(this.#signal);
  }
}

/** Visits the first `countMax` items now, and as many in each later turn of the event loop. `visit` must not throw. */
export function inSteps<T>(
  clock: Clock,
  items: readonly T[],
  countMax: number,
  visit: (step: readonly T[]) => void,
  from = 0,
): void {
  const to = from + countMax;
  visit(from === 0 && to >= items.length ? items : items.slice(from, to));
  if (to < items.length) clock.setTimer(0, () => inSteps(clock, items, countMax, visit, to));
}

/** Derived state may change between two items. @throws BrokerError as `requireCaller` */
export async function forEachInSlices<T>(
  clock: Clock,
  items: Iterable<T>,
  visit: (item: T) => void,
  signal?: AbortSignal,
): Promise<void> {
  const slices = new Slices(clock, signal);
  for (const item of items) {
    visit(item);
    if (slices.isOver) await slices.pause();
  }
}
