/** Time as the process sees it. Monotonic values are never stored or sent. */
export interface Clock {
  /** Milliseconds with a fraction since an arbitrary start; never goes back. */
  monotonicMs(): number;
  /** Wall clock in ms since the Unix epoch. It may jump, so never use it for timeouts. */
  wallMs(): number;
  /** Calls back once, no earlier than `delayMs`. A `periodic` timer may be half a second early, to share a wake-up. */
  setTimer(delayMs: number, onFire: () => void, kind?: 'periodic'): Timer;
}

export interface Timer {
  /** Idempotent; after it returns the callback will not run. */
  cancel(): void;
}
