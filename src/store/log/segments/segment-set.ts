/**
 * The segments of one generation on disk: which exist, which is prepared next, which are open for writing.
 *
 * The next segment is allocated in the background while the current one is written, so rolling over
 * is a write like any other. A segment, once prepared, is never renamed or removed here; a cut makes it
 * zeros again, and those in front are removed when the base has passed them (segmented-commit-log.ts).
 * Without space the preparation is tried again every second: writes that need it wait, and
 * their age shows (H10, H11). Any other failure is fatal.
 */
import { assert } from '../../../base/assert.ts';
import { advance, type PhysicalOffset } from '../../../base/units.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import {
  type Disk,
  DiskError,
  isOutOfSpace,
  type LogWriter,
  type WriterFile,
} from '../../../io/disk.ts';
import { OPEN_WRITER_SEGMENTS_MAX, PREPARE_RETRY_MS } from '../limits.ts';
import { KEEP_FREE_SIZE_BYTES } from './disk-space.ts';
import { FillPace } from './fill-pace.ts';
import { type LogPaths, segmentStartOf } from './log-paths.ts';

export interface SegmentSetOptions {
  readonly disk: Disk;
  readonly writer: LogWriter;
  readonly clock: Clock;
  readonly paths: LogPaths;
  readonly segmentSizeBytes: number;
  /** The existing segments span from `firstStart` to `readyEnd`. */
  readonly firstStart: PhysicalOffset;
  readonly readyEnd: PhysicalOffset;
  readonly onFail: (error: DiskError) => void;
}

export class SegmentSet {
  readonly #options: SegmentSetOptions;
  readonly #abort = new AbortController();
  readonly #pace: FillPace;
  /** The segments that are open for writing, in order of last use. */
  readonly #open = new Map<PhysicalOffset, WriterFile>();
  #usedLast: PhysicalOffset | null = null;
  #firstStart: PhysicalOffset;
  #readyEnd: PhysicalOffset;
  /** The end of the segments that should exist: the current one and the next. */
  #wantedEnd: PhysicalOffset;
  #hasBegun = false;
  #preparing: Promise<void> | null = null;
  #retry: Timer | null = null;
  #isOutOfSpace = false;
  /** Monotonic time at which a segment was last prepared after waiting for room. */
  #roomSinceMs = 0;
  /** The end of what has been handed over for writing. */
  #writtenEnd = 0;
  #awaitedStepAtMs = 0;
  #onReady: () => void = () => {};

  constructor(options: SegmentSetOptions) {
    this.#options = options;
    this.#pace = new FillPace(options.clock, options.segmentSizeBytes);
    this.#firstStart = options.firstStart;
    this.#readyEnd = options.readyEnd;
    this.#wantedEnd = options.readyEnd;
  }

  get paths(): LogPaths {
    return this.#options.paths;
  }

  /** Starts preparing segments. The directory must exist. */
  begin(): void {
    this.#hasBegun = true;
    this.#prepareNext();
  }

  onReady(listener: () => void): void {
    this.#onReady = listener;
  }

  isReady(start: PhysicalOffset): boolean {
    return start >= this.#firstStart && start < this.#readyEnd;
  }

  writerFile(start: PhysicalOffset): WriterFile {
    assert(this.isReady(start), 'only a prepared segment is opened');
    const known = this.#open.get(start);
    if (known !== undefined && start === this.#usedLast) return known;
    this.#usedLast = start;
    this.#open.delete(start);
    const file = known ?? this.#options.writer.open(this.#options.paths.segment(start));
    this.#open.set(start, file);
    this.#closeOldest();
    return file;
  }

  /** Makes sure that the segment of `end` and the one after it exist, sooner or later. */
  prepareFor(end: PhysicalOffset): void {
    const { segmentSizeBytes } = this.#options;
    const wantedEnd = advance(segmentStartOf(end, segmentSizeBytes), 2 * segmentSizeBytes);
    if (wantedEnd > this.#wantedEnd) this.#wantedEnd = wantedEnd;
    this.#writtenEnd = end;
    this.#pace.noteEnd(end);
    this.#prepareNext();
  }

  /** Forgets the segments before `start`, which the caller removes. @returns their start offsets, ascending */
  forgetBefore(start: PhysicalOffset): readonly PhysicalOffset[] {
    const forgotten: PhysicalOffset[] = [];
    // Prepared segments that the log has not reached yet stay.
    while (this.#firstStart < start && this.#firstStart < this.#readyEnd) {
      this.#closeFile(this.#firstStart);
      forgotten.push(this.#firstStart);
      this.#firstStart = advance(this.#firstStart, this.#options.segmentSizeBytes);
    }
    return forgotten;
  }

  /** Whether the next segment could not be prepared for lack of space. The preparation is retried until it succeeds. */
  get isOutOfSpace(): boolean {
    return this.#isOutOfSpace;
  }

  /**
   * When the current wait of a write began. Time spent waiting for free space says nothing about the disk, so it is
   * not counted. Otherwise a node would exit for a hung disk (H11) just when space returns (H10).
   */
  waitingSinceMs(handedOverAtMs: number): number {
    return this.#isOutOfSpace ? handedOverAtMs : Math.max(handedOverAtMs, this.#roomSinceMs);
  }

  /** Monotonic time at which the disk last finished a part of a segment that a write waits for. */
  get awaitedStepAtMs(): number {
    return this.#awaitedStepAtMs;
  }

  get #isAwaited(): boolean {
    return this.#writtenEnd > this.#readyEnd;
  }

  #noteStep(): void {
    if (this.#isAwaited) this.#awaitedStepAtMs = this.#options.clock.monotonicMs();
  }

  /** Stops preparing; resolves when the running preparation has ended. */
  async stop(): Promise<void> {
    this.#abort.abort();
    this.#pace.resume();
    this.#retry?.cancel();
    await this.#preparing;
  }

  closeFiles(): void {
    for (const start of [...this.#open.keys()]) this.#closeFile(start);
  }

  #closeOldest(): void {
    if (this.#open.size <= OPEN_WRITER_SEGMENTS_MAX) return;
    const [oldest] = this.#open.keys();
    assert(oldest !== undefined, 'there is one to close');
    this.#closeFile(oldest);
  }

  #closeFile(start: PhysicalOffset): void {
    const file = this.#open.get(start);
    if (file === undefined) return;
    this.#open.delete(start);
    this.#options.writer.closeFile(file);
  }

  #prepareNext(): void {
    const isBusy = this.#preparing !== null || this.#retry !== null || !this.#hasBegun;
    if (isBusy || this.#abort.signal.aborted || this.#readyEnd >= this.#wantedEnd) return;
    this.#preparing = this.#prepare().finally(() => {
      this.#preparing = null;
      this.#prepareNext();
    });
  }

  async #prepare(): Promise<void> {
    const { disk, paths, segmentSizeBytes, clock, onFail } = this.#options;
    const start = this.#readyEnd;
    try {
      await disk.preallocate(paths.segment(start), segmentSizeBytes, this.#abort.signal, {
        keepFreeBytes: KEEP_FREE_SIZE_BYTES,
        // Writing zeros makes later syncs a little faster, and delays nothing while the log is idle.
        mayReserve: !this.#pace.isLogIdle || this.#isAwaited,
        beforeStep: (filledBytes) => {
          this.#noteStep();
          return this.#pace.beforeStep(start, filledBytes);
        },
      });
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      if (this.#abort.signal.aborted) return;
      if (!isOutOfSpace(error)) {
        onFail(error);
        return;
      }
      this.#isOutOfSpace = true;
      this.#retry = clock.setTimer(PREPARE_RETRY_MS, () => {
        this.#retry = null;
        this.#prepareNext();
      });
      return;
    }
    if (this.#isOutOfSpace) this.#roomSinceMs = clock.monotonicMs();
    this.#isOutOfSpace = false;
    this.#noteStep();
    this.#readyEnd = advance(start, segmentSizeBytes);
    this.#onReady();
  }
}
