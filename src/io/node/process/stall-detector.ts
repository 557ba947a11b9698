/**
 * Detects stalls from counters that the watched threads increment. Time is measured in polls of the watchdog and not by
 * a clock. So a pause of the whole process (SIGSTOP, a suspended machine, CPU starvation) does not count as a stall.
 */

/** Index in shared memory. Incremented before and after each call of the disk thread, so it is odd during a call. */
export const DISK_CALLS = 0;
/** Incremented by the main thread whenever it runs. */
export const MAIN_BEATS = 1;
/** Non-zero once the process is ending itself. */
export const ENDING = 2;
export const WATCH_WORDS = 3;

export interface StallLimits {
  /** Longest wait for the disk, in a system call of the disk thread or on the main thread. */
  readonly diskMsMax: number;
  /** null: the main thread is not watched. */
  readonly mainMsMax: number | null;
}

export interface Sight {
  readonly diskCalls: number;
  readonly mainBeats: number;
  /** The main thread is in uninterruptible sleep. Touching the memory-mapped database on a stalled disk causes that. */
  readonly isMainHeld: boolean;
  /** The polling interval. */
  readonly sinceLastMs: number;
}

export interface Stall {
  readonly kind: 'diskCall' | 'mainHeld' | 'main';
  readonly stuckMs: number;
}

export class StallDetector {
  readonly #limits: StallLimits;
  #last: Pick<Sight, 'diskCalls' | 'mainBeats'> = { diskCalls: 0, mainBeats: 0 };
  #diskStuckMs = 0;
  #mainHeldMs = 0;
  #mainStuckMs = 0;

  constructor(limits: StallLimits) {
    this.#limits = limits;
  }

  /** Whether the main thread has not run since the last poll. */
  isMainQuiet(mainBeats: number): boolean {
    return mainBeats === this.#last.mainBeats;
  }

  look({ diskCalls, mainBeats, isMainHeld, sinceLastMs }: Sight): Stall | null {
    const isInCall = diskCalls % 2 !== 0;
    const isSameCall = isInCall && diskCalls === this.#last.diskCalls;
    const isMainQuiet = this.isMainQuiet(mainBeats);
    this.#diskStuckMs = isSameCall ? this.#diskStuckMs + sinceLastMs : 0;
    this.#mainHeldMs = isMainQuiet && isMainHeld ? this.#mainHeldMs + sinceLastMs : 0;
    this.#mainStuckMs = isMainQuiet ? this.#mainStuckMs + sinceLastMs : 0;
    this.#last = { diskCalls, mainBeats };
    const { diskMsMax, mainMsMax } = this.#limits;
    if (this.#diskStuckMs > diskMsMax) return { kind: 'diskCall', stuckMs: this.#diskStuckMs };
    if (this.#mainHeldMs > diskMsMax) return { kind: 'mainHeld', stuckMs: this.#mainHeldMs };
    if (mainMsMax !== null && this.#mainStuckMs > mainMsMax) {
      return { kind: 'main', stuckMs: this.#mainStuckMs };
    }
    return null;
  }
}
