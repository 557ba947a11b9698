/**
 * A long read of derived state that many callers share. It runs in slices, so that messages are not delayed, and the
 * longer it takes, the less often it runs.
 */
import type { Clock } from '../../../../io/clock.ts';
import { LAG_WATCH as LIMITS } from '../../../common/limits/queries.ts';

export interface PacedScanOptions<Result> {
  readonly clock: Clock;
  /** The state may change wherever the scan yields. */
  readonly scan: () => Generator<void, Result>;
  /**
   * If the last result has been outdated for longer than this, callers wait for the new scan however long it takes.
   * Default: no limit.
   */
  readonly outdatedMsMax?: number;
  /** Steps that a scan takes before its first pause, however slow they are. Default: 0. */
  readonly firstStepCount?: number;
  /** The result after `close`. */
  readonly empty: Result;
  /** A result is reused for as long as this stays the same. */
  readonly version: () => number | string;
}

interface Look<Result> {
  readonly result: Result;
  readonly version: number | string;
  /** Monotonic time until which the result is reused. */
  readonly untilMs: number;
  readonly workMs: number;
}

/** Invariant: at most one scan runs at a time, and concurrent callers share it. */
export class PacedScan<Result> {
  readonly #options: PacedScanOptions<Result>;
  #poll: Look<Result> | null = null;
  #looking: Promise<Result> | null = null;
  #isClosed = false;

  constructor(options: PacedScanOptions<Result>) {
    this.#options = options;
  }

  /** The result of the last scan. A scan that needs no pause has ended when `latest` returns. */
  get known(): Result | null {
    return this.#poll?.result ?? null;
  }

  latest(): Promise<Result> {
    const { clock, outdatedMsMax = Number.POSITIVE_INFINITY, version } = this.#options;
    const known = this.#poll;
    const isOfNow =
      known !== null && (known.version === version() || clock.monotonicMs() < known.untilMs);
    if (isOfNow) return Promise.resolve(known.result);
    this.#looking ??= this.#run().finally(() => {
      this.#looking = null;
    });
    // A long scan continues in the background, and the caller gets the result of the last one.
    const isRecent = known !== null && clock.monotonicMs() - known.untilMs <= outdatedMsMax;
    return isRecent && known.workMs > LIMITS.awaitedWorkMsMax
      ? Promise.resolve(known.result)
      : this.#looking;
  }

  /** A running scan ends at its next step, with `empty`. */
  close(): void {
    this.#isClosed = true;
  }

  async #run(): Promise<Result> {
    const { clock, empty, firstStepCount = 0, scan } = this.#options;
    const version = this.#options.version();
    const steps = scan();
    let workMs = 0;
    let sliceAtMs = clock.monotonicMs();
    for (let stepCount = 1; !this.#isClosed; stepCount++) {
      const step = steps.next();
      const nowMs = clock.monotonicMs();
      const hasTime = stepCount < firstStepCount || nowMs - sliceAtMs < LIMITS.sliceMsMax;
      if (step.done !== true && hasTime) continue;
      workMs += nowMs - sliceAtMs;
      if (step.done === true) {
        const untilMs = nowMs + Math.max(LIMITS.ageMsMin, workMs / LIMITS.workShareMax);
        this.#poll = { result: step.value, version, untilMs, workMs };
        return step.value;
      }
      await new Promise<void>((resolve) => void clock.setTimer(0, resolve));
      sliceAtMs = clock.monotonicMs();
    }
    return empty;
  }
}
