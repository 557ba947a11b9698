/**
 * Keeps all writes of a store in order. Segments are prepared in the background, and a batch whose segment is not
 * ready holds back all later ones. Other work, such as swapping the base, is queued the same way and starts when
 * everything before it is durable.
 */
import { assert } from '../../../base/assert.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import type { LogWriter, WriteBatch, WriterFile } from '../../../io/disk.ts';
import type { SegmentSet } from './segment-set.ts';

/** A queued batch or piece of work. */
interface Held {
  readonly isReady: () => boolean;
  readonly pass: () => void;
}

export class LogLane {
  readonly #writer: LogWriter;
  #held: Held[] = [];
  #isStopped = false;

  constructor(writer: LogWriter) {
    this.#writer = writer;
  }

  /** Resumes the queue whenever a segment of this set becomes ready. */
  attach(segments: SegmentSet): void {
    segments.onReady(() => this.#release());
  }

  submit(batch: WriteBatch): void {
    this.#submit({ isReady: () => true, pass: () => this.#writer.submit(batch) });
  }

  /** Queues a batch that writes to the segment starting at `start`. */
  submitTo(
    segments: SegmentSet,
    start: PhysicalOffset,
    batchOf: (file: WriterFile) => WriteBatch,
  ): void {
    this.#submit({
      isReady: () => segments.isReady(start),
      pass: () => this.#writer.submit(batchOf(segments.writerFile(start))),
    });
  }

  /** Calls `work` once all earlier writes are durable. Later writes wait until it calls `over`. */
  submitWork(work: (over: () => void) => void): void {
    let isOver = false;
    const over = (): void => {
      assert(!isOver, 'work is over once');
      isOver = true;
      this.#release();
    };
    const onDone = (): void => {
      if (!this.#isStopped) work(over);
    };
    this.submit({ writes: [], sync: 'group', note: null, onDone });
    this.#submit({ isReady: () => isOver, pass: () => {} });
  }

  /** Whether a write waits for its segment, or for unfinished work. */
  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /** Discards everything that is held back. Called after a failure. */
  stop(): void {
    this.#isStopped = true;
    this.#held = [];
  }

  #submit(held: Held): void {
    if (this.#isStopped) return;
    if (this.#held.length > 0 || !held.isReady()) {
      this.#held.push(held);
      return;
    }
    held.pass();
  }

  #release(): void {
    let count = 0;
    for (const held of this.#held) {
      if (!held.isReady()) break;
      held.pass();
      count += 1;
    }
    this.#held.splice(0, count);
  }
}
