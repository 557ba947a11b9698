/**
 * Rereads the whole log slowly and repeatedly, so that rot is found while the other replicas still have good copies
 * (H4).
 *
 * A pass starts with the segment that was not checked for longest, also across restarts (scrub-times.ts). It ends
 * within the period if the rate allows; otherwise `isLate` is set. The scrubber paces its reads, and pauses while log
 * writes wait for the disk.
 *
 * Not here: the response to damage (replica/repair/live-repair.ts).
 */
import { advance, type PhysicalOffset } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import { DiskError } from '../../../io/disk.ts';
import { pause } from '../../../io/pause.ts';
import type { LogDamage, LogOnDisk, SegmentExtent } from '../log-on-disk.ts';
import {
  SCRUB_BYTES_PER_SECOND_MIN,
  SCRUB_PASSES_PER_PERIOD,
  SCRUB_READ_SIZE_BYTES,
  SCRUB_SAVE_INTERVAL_MS,
  SCRUB_YIELD_PAUSE_MS,
  SCRUB_YIELD_PAUSES_MAX,
  SCRUB_YIELD_PENDING_MS,
} from './limits.ts';
import type { ScrubStep, ScrubTimes } from './scrub-times.ts';

export interface ScrubLimits {
  readonly bytesPerSecondMax: number;
  /** Every byte is read at least once per period, rate permitting. */
  readonly periodMs: number;
}

export type ScrubEvent =
  | { readonly kind: 'scrubFound'; readonly damage: LogDamage }
  /** A read was bad and its repetition good: a fault of cable, memory or controller. */
  | { readonly kind: 'scrubReadFlaky'; readonly segment: PhysicalOffset }
  /** The next start may repeat a part of the pass. */
  | { readonly kind: 'scrubNotSaved'; readonly problem: string }
  | {
      readonly kind: 'scrubPassed';
      readonly readBytes: number;
      readonly findingCount: number;
      readonly tookMs: number;
    };

export interface ScrubberOptions {
  readonly log: LogOnDisk;
  readonly times: ScrubTimes;
  readonly clock: Clock;
  readonly limits: ScrubLimits;
  /** Age of the oldest log write that waits for the disk. */
  readonly oldestPendingMs: () => number;
  readonly onEvent: (event: ScrubEvent) => void;
  /** Called for a bug, or for a disk failure other than lost bytes. */
  readonly onFatal: (error: unknown) => void;
}

export interface ScrubProgress {
  readonly state: 'reading' | 'yielding' | 'waiting';
  /** Passes finished since the process started. */
  readonly passCount: number;
  /** Damaged places; counted again in each pass. */
  readonly findingCount: number;
  readonly flakyReadCount: number;
  /** Bytes read in all passes. */
  readonly readBytes: number;
  /** Progress of the current pass, or of the last one. */
  readonly passDoneBytes: number;
  readonly passTotalBytes: number;
  readonly bytesPerSecond: number;
  /** Wall-clock time at which the last pass finished; null if none has. */
  readonly lastFinishedAtMs: number | null;
  /** The last pass took too long: the rate is too low for this log. */
  readonly isLate: boolean;
  /** Whether the last read went past the page cache; null before the first. */
  readonly isFromDevice: boolean | null;
}

export class Scrubber {
  readonly #options: ScrubberOptions;
  readonly #stopping = new AbortController();
  #progress: ScrubProgress = {
    state: 'waiting',
    passCount: 0,
    findingCount: 0,
    flakyReadCount: 0,
    readBytes: 0,
    passDoneBytes: 0,
    passTotalBytes: 0,
    bytesPerSecond: 0,
    lastFinishedAtMs: null,
    isLate: false,
    isFromDevice: null,
  };
  #running: Promise<void> | null = null;
  /** Monotonic time of the oldest unsaved progress. */
  #unsavedSinceMs: number | null = null;
  /** Ends the rest between two passes; null during a pass. */
  #resting: AbortController | null = null;

  constructor(options: ScrubberOptions) {
    this.#options = options;
  }

  get progress(): ScrubProgress {
    return this.#progress;
  }

  start(): void {
    this.#running ??= this.#run().catch(this.#options.onFatal);
  }

  /** Starts the next pass now. @returns false if a pass is already running; that pass does not cover later writes */
  passNow(): boolean {
    if (this.#resting === null) return false;
    this.#resting.abort();
    return true;
  }

  /** Resolves when nothing is being read any more. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { clock, limits, times, onEvent } = this.#options;
    await times.load();
    const passMs = limits.periodMs / SCRUB_PASSES_PER_PERIOD;
    // The loop ends when the owner stops the scrubber.
    while (!this.#stopping.signal.aborted) {
      const startedMs = clock.monotonicMs();
      const { findingCount, readBytes } = this.#progress;
      const isWhole = await this.#pass(passMs);
      await this.#save();
      if (!isWhole) return;
      const tookMs = clock.monotonicMs() - startedMs;
      this.#note({
        state: 'waiting',
        passCount: this.#progress.passCount + 1,
        lastFinishedAtMs: clock.wallMs(),
        isLate: tookMs > limits.periodMs,
      });
      onEvent({
        kind: 'scrubPassed',
        readBytes: this.#progress.readBytes - readBytes,
        findingCount: this.#progress.findingCount - findingCount,
        tookMs,
      });
      // A pass over an empty log takes no time, so always pause before the next one.
      const restMs = Math.max(passMs - tookMs, SCRUB_YIELD_PAUSE_MS);
      await this.#rest(clock, restMs);
    }
  }

  async #rest(clock: Clock, restMs: number): Promise<void> {
    this.#resting = new AbortController();
    await pause(clock, restMs, AbortSignal.any([this.#stopping.signal, this.#resting.signal]));
    this.#resting = null;
  }

  /** @returns false if the scrubber was stopped */
  async #pass(passMs: number): Promise<boolean> {
    const { log, times, clock } = this.#options;
    const extents = log.segments();
    const totalBytes = extents.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    const bytesPerSecond = paceOf(totalBytes, passMs, this.#options.limits);
    this.#note({ passDoneBytes: 0, passTotalBytes: totalBytes, bytesPerSecond });
    for (const step of times.plan(extents, clock.wallMs())) {
      if (!(await this.#readSegment(step, bytesPerSecond))) return false;
    }
    return true;
  }

  async #readSegment(step: ScrubStep, bytesPerSecond: number): Promise<boolean> {
    const { log, times, clock } = this.#options;
    const { signal } = this.#stopping;
    let next = step.from;
    while (next <= step.to) {
      if (!(await this.#waitForWrites())) return false;
      this.#note({ state: 'reading' });
      const outcome = await log.check(next, step.to, SCRUB_READ_SIZE_BYTES);
      // The log was truncated or compacted here; the next pass reads what is there now.
      if (outcome.kind === 'gone') return !signal.aborted;
      this.#noteRead(outcome.sizeBytes);
      if (outcome.kind === 'damaged') for (const damage of outcome.damages) this.#report(damage);
      else {
        this.#note({ isFromDevice: outcome.isFromDevice });
        if (outcome.wasFlaky) this.#reportFlaky(step.extent);
      }
      next = advance(outcome.lastIndex, 1);
      times.note(step, outcome.lastIndex, clock.wallMs());
      this.#unsavedSinceMs ??= clock.monotonicMs();
      if (clock.monotonicMs() - this.#unsavedSinceMs >= SCRUB_SAVE_INTERVAL_MS) await this.#save();
      const waitMs = (outcome.sizeBytes * 1_000) / bytesPerSecond;
      if (!(await pause(clock, waitMs, signal))) return false;
    }
    return true;
  }

  async #save(): Promise<void> {
    if (this.#unsavedSinceMs === null) return;
    this.#unsavedSinceMs = null;
    try {
      await this.#options.times.save();
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#options.onEvent({ kind: 'scrubNotSaved', problem: error.message });
    }
  }

  /** @returns false if the scrubber was stopped */
  async #waitForWrites(): Promise<boolean> {
    const { clock, oldestPendingMs } = this.#options;
    const { signal } = this.#stopping;
    for (let count = 0; count < SCRUB_YIELD_PAUSES_MAX; count++) {
      if (oldestPendingMs() < SCRUB_YIELD_PENDING_MS) break;
      this.#note({ state: 'yielding' });
      if (!(await pause(clock, SCRUB_YIELD_PAUSE_MS, signal))) return false;
    }
    return !signal.aborted;
  }

  #report(damage: LogDamage): void {
    this.#note({ findingCount: this.#progress.findingCount + 1 });
    this.#options.onEvent({ kind: 'scrubFound', damage });
  }

  #reportFlaky({ startOffset }: SegmentExtent): void {
    this.#note({ flakyReadCount: this.#progress.flakyReadCount + 1 });
    this.#options.onEvent({ kind: 'scrubReadFlaky', segment: startOffset });
  }

  #noteRead(sizeBytes: number): void {
    const { readBytes, passDoneBytes } = this.#progress;
    this.#note({ readBytes: readBytes + sizeBytes, passDoneBytes: passDoneBytes + sizeBytes });
  }

  #note(change: Partial<ScrubProgress>): void {
    this.#progress = { ...this.#progress, ...change };
  }
}

function paceOf(
  totalBytes: number,
  passMs: number,
  { bytesPerSecondMax }: Pick<ScrubLimits, 'bytesPerSecondMax'>,
): number {
  const needed = (totalBytes * 1_000) / passMs;
  return Math.min(bytesPerSecondMax, Math.max(needed, SCRUB_BYTES_PER_SECOND_MIN));
}
