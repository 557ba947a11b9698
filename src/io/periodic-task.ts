/** Repeats work on a clock. The runs between one `start` and its `stop` never overlap. */
import type { Clock, Timer } from './clock.ts';

/** Milliseconds until the next run. null: there is none until `wake`. */
export type PauseMs = number | null;

/** The time from one `start` to its `stop`. A run that outlives it schedules nothing. */
interface Activation {
  timer: Timer | null;
  /** Monotonic time of the next run; infinite without a timer. */
  dueAtMs: number;
  isRunning: boolean;
  /** The shortest pause that `wake` has asked for during this run. */
  wokenMs: number;
}

export class PeriodicTask {
  readonly #clock: Clock;
  readonly #run: () => PauseMs | Promise<PauseMs>;
  #active: Activation | null = null;

  /** @param run returns the longest pause before the next run. It may throw only on a bug, which ends the process. */
  constructor(clock: Clock, run: () => PauseMs | Promise<PauseMs>) {
    this.#clock = clock;
    this.#run = run;
  }

  get isStarted(): boolean {
    return this.#active !== null;
  }

  get isRunning(): boolean {
    return this.#active?.isRunning === true;
  }

  /** Whether the task is started, but only `wake` leads to another run. */
  get isIdle(): boolean {
    return this.#active?.timer === null && !this.#active.isRunning;
  }

  /** Restarts the task if it is already started. */
  start(pauseMs: PauseMs): void {
    this.stop();
    this.#active = { timer: null, dueAtMs: Infinity, isRunning: false, wokenMs: Infinity };
    this.#schedule(this.#active, pauseMs ?? Infinity);
  }

  /** Idempotent. A run in progress is not interrupted. */
  stop(): void {
    this.#active?.timer?.cancel();
    this.#active = null;
  }

  /** The next run begins after at most `pauseMs`, counted from the end of a run in progress. No effect while stopped. */
  wake(pauseMs = 0): void {
    const active = this.#active;
    if (active === null) return;
    if (active.isRunning) active.wokenMs = Math.min(active.wokenMs, pauseMs);
    else if (this.#clock.monotonicMs() + pauseMs < active.dueAtMs) this.#schedule(active, pauseMs);
  }

  #schedule(active: Activation, pauseMs: number, kind?: 'periodic'): void {
    if (pauseMs === Infinity) return;
    active.timer?.cancel();
    active.dueAtMs = this.#clock.monotonicMs() + pauseMs;
    active.timer = this.#clock.setTimer(pauseMs, () => this.#runOnce(active), kind);
  }

  #runOnce(active: Activation): void {
    active.timer = null;
    active.dueAtMs = active.wokenMs = Infinity;
    active.isRunning = true;
    const onEnd = (pauseMs: PauseMs): void => {
      active.isRunning = false;
      if (this.#active === active)
        this.#schedule(active, Math.min(pauseMs ?? Infinity, active.wokenMs), 'periodic');
    };
    const outcome = this.#run();
    if (outcome instanceof Promise) void outcome.then(onEnd);
    else onEnd(outcome);
  }
}
