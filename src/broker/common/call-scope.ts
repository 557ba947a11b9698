/**
 * One attempt of a call. It ends early when the caller disconnects, the deadline passes, or the leader changes. The signal
 * tells the service; `ended` tells the gateway.
 */
import { offAbort, onAbort } from '../../base/abort-listeners.ts';
import type { Clock, Timer } from '../../io/clock.ts';

/** `moved`: ask again, somewhere else. `closed`: this node shuts down. */
export type ScopeEnd = 'gone' | 'timedOut' | 'moved' | 'closed';

export interface ScopeOptions {
  readonly clock: Clock;
  readonly remainingMs: number;
  readonly isRetry: boolean;
  readonly callerSignal: AbortSignal;
  /** Runs once, with `dispose`. */
  readonly onDispose: () => void;
  /** Called at every change of leadership; false ends the scope as `moved`. */
  readonly isStillRight: () => boolean;
}

/** The signal of a call that serves several callers, so that none of them can cancel it. */
export const NEVER: AbortSignal = new AbortController().signal;

/** Invariant: a scope ends once, by `end` or `complete`. Only `end` aborts the signal. */
export class CallScope {
  /** The controller is created on first use: it costs more than the rest of a send's bookkeeping. */
  #controller: AbortController | null = null;
  readonly #options: ScopeOptions;
  readonly #timer: Timer;
  readonly #deadlineAtMonotonicMs: number;
  readonly #onAbort = (): void => this.end('gone');
  #onEnd: ((end: ScopeEnd) => void) | null = null;
  #isOver = false;
  /** Why the scope ended before there was an answer. */
  #end: ScopeEnd | null = null;

  constructor(options: ScopeOptions) {
    this.#options = options;
    const { clock, callerSignal, remainingMs } = options;
    this.#deadlineAtMonotonicMs = clock.monotonicMs() + remainingMs;
    this.#timer = clock.setTimer(Math.max(0, remainingMs), () => this.end('timedOut'));
    if (callerSignal === NEVER) return;
    onAbort(callerSignal, this.#onAbort);
    if (callerSignal.aborted) this.end('gone');
  }

  get signal(): AbortSignal {
    if (this.#controller === null) {
      this.#controller = new AbortController();
      if (this.#end !== null) this.#controller.abort();
    }
    return this.#controller.signal;
  }

  get remainingMs(): number {
    return Math.max(0, this.#deadlineAtMonotonicMs - this.#options.clock.monotonicMs());
  }

  get isRetry(): boolean {
    return this.#options.isRetry;
  }

  /** A scope has one waiter: call this or `race`, once. */
  ended(): Promise<ScopeEnd> {
    return new Promise((resolve) => this.#whenEnded(resolve));
  }

  /** The result of the work, or why the scope ended first. */
  race<T extends object>(work: Promise<T>): Promise<T | ScopeEnd> {
    return new Promise((resolve, reject) => {
      work.then(resolve, reject);
      this.#whenEnded(resolve);
    });
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  end(end: ScopeEnd): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#end = end;
    this.#dispose();
    this.#onEnd?.(end);
    this.#controller?.abort();
  }

  onLeadershipChange(): void {
    if (!this.#options.isStillRight()) this.end('moved');
  }

  /** Ends the scope after an answer, without aborting its signal. */
  complete(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#dispose();
  }

  /** The listener runs in a microtask, so that work which has settled before wins the race. */
  #whenEnded(listener: (end: ScopeEnd) => void): void {
    this.#onEnd = (end) => void Promise.resolve(end).then(listener); // the listener only resolves a promise
    if (this.#end !== null) this.#onEnd(this.#end);
  }

  #dispose(): void {
    const { callerSignal, onDispose } = this.#options;
    this.#timer.cancel();
    if (callerSignal !== NEVER) offAbort(callerSignal, this.#onAbort);
    onDispose();
  }
}
