/**
 * Applies committed entries in log order, in slices that yield to the event loop, and periodically commits derived
 * state to its database. The broker sees an entry only after it is applied here (docs/ARCHITECTURE.md, "Invariants").
 *
 * Does nothing while the log starts after the next entry that derived state needs: a snapshot closes that gap
 * (snapshot/state-rebuilder.ts).
 */
import { assert } from '../base/assert.ts';
import { advance, type LogIndex } from '../base/units.ts';
import type { Clock, Timer } from '../io/clock.ts';
import { type CommitLog, EntriesGone, type StoredEntry } from '../store/log/commit-log.ts';
import type { CommittedEntry, DerivedState, RecordResult } from '../store/state/derived-state.ts';
import { committedEntryOf } from './committed-entry.ts';
import {
  APPLY_DEFERRED_SIZE_BYTES_MAX,
  APPLY_READ_SIZE_BYTES_MAX,
  APPLY_TURN_MS_MAX,
  APPLY_TURN_SIZE_BYTES_MAX,
  BACKLOG_UNFLUSHED_MS_MAX,
  COPY_GAP_MS_MIN,
  UNFLUSHED_ENTRIES_MAX,
  UNFLUSHED_MS_MAX,
  UNFLUSHED_SIZE_BYTES_MAX,
} from './limits.ts';
import { isBehindLog } from './snapshot/state-rebuilder.ts';
import { YIELD_MS } from './yielding.ts';

export interface ApplyLoopOptions {
  readonly log: CommitLog;
  readonly state: DerivedState;
  readonly clock: Clock;
  /** Runs after each entry, in order. */
  readonly onEntry: (entry: CommittedEntry, results: readonly RecordResult[]) => void;
  /** There may be work: call `runSlice` in a cycle of the driver. */
  readonly onReady: () => void;
  /** Asked after each read from disk (yielding.ts). */
  readonly mustYield?: () => boolean;
  readonly onFatal: (error: unknown) => void;
}

export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  #committed: LogIndex;
  /** Entries are applied up to here. */
  #target: LogIndex;
  /** Bytes received since the target was last raised. */
  #deferredSizeBytes = 0;
  /** Entries read from disk, but not applied yet. */
  #fetched: readonly StoredEntry[] = [];
  #reading: Promise<void> | null = null;
  #yield: Timer | null = null;
  #flushTimer: Timer | null = null;
  /** The database commit in progress. */
  #flushing: Promise<void> | null = null;
  /** Applying is paused: the previous batch is still being committed, and the next one is full. */
  #waitsForFlush = false;
  /** The next batch is full or old enough, and is flushed as soon as the previous commit ends. */
  #isFlushDue = false;
  /** The amount applied since the last flush began. */
  readonly #batch = { entries: 0, sizeBytes: 0 };
  /** The last entry was read from disk, and more are committed. Derived state then bounds the batch. */
  #isInBacklog = false;
  #closed = false;

  constructor(options: ApplyLoopOptions) {
    this.#options = options;
    this.#committed = options.state.appliedIndex;
    this.#target = this.#committed;
  }

  get hasWork(): boolean {
    return (
      !this.#closed &&
      this.#reading === null &&
      this.#yield === null &&
      !this.#waitsForFlush &&
      this.#options.state.appliedIndex < this.#target &&
      !isBehindLog(this.#options)
    );
  }

  /**
   * While small entries arrive, a follower collects the committed ones and applies them together. That costs less, and
   * the write of the new entries, for which the leader waits, does not compete with it.
   * @param received the entries that came with the commit index
   */
  extendTo(committed: LogIndex, received: readonly Pick<StoredEntry, 'bytes'>[] = []): void {
    assert(committed >= this.#committed, 'what is committed does not shrink');
    this.#committed = committed;
    for (const { bytes } of received) this.#deferredSizeBytes += bytes.length;
    if (received.length === 0 || this.#deferredSizeBytes >= APPLY_DEFERRED_SIZE_BYTES_MAX)
      this.release();
  }

  /** Lets all committed entries be applied. Call it at each tick. */
  release(): void {
    this.#target = this.#committed;
    this.#deferredSizeBytes = 0;
  }

  /**
   * Old entries are arriving. The group is short of a copy until the log is here, so applying gets only the time that
   * copying leaves unused.
   */
  yieldToCopy(): void {
    if (this.#closed) return;
    this.#yield?.cancel();
    this.#scheduleNextSlice(COPY_GAP_MS_MIN);
  }

  /** @returns whether anything was applied */
  runSlice(): boolean {
    const { clock, state } = this.#options;
    const startedMs = clock.monotonicMs();
    const before = state.appliedIndex;
    let sizeBytes = 0;
    while (this.hasWork) {
      const stored = this.#next();
      if (stored === null) {
        this.#startReading();
        break;
      }
      this.#apply(stored);
      sizeBytes += stored.bytes.length;
      const tired = clock.monotonicMs() - startedMs >= APPLY_TURN_MS_MAX;
      if (tired || sizeBytes >= APPLY_TURN_SIZE_BYTES_MAX) this.#scheduleNextSlice(0);
    }
    this.#flushLater();
    return state.appliedIndex > before;
  }

  /** Stops permanently, after committing everything applied so far to the database. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#yield?.cancel();
    this.#flushTimer?.cancel();
    await this.#reading;
    if (this.#options.state.unflushedEntries > 0) this.#options.state.flush();
    await this.#options.state.flushed();
  }

  #next(): StoredEntry | null {
    const { log, state } = this.#options;
    const index = advance(state.appliedIndex, 1);
    const fetched = this.#fetched[0];
    if (fetched !== undefined) {
      const found = this.#fetched[index - fetched.desc.index];
      if (found !== undefined) return found;
      this.#fetched = [];
    }
    return log.cachedEntries(index, index)?.[0] ?? null;
  }

  #apply(stored: StoredEntry): void {
    const { state, onEntry } = this.#options;
    const entry = committedEntryOf(stored);
    assert(entry.index === state.appliedIndex + 1, 'entries are applied in order');
    this.#isInBacklog = this.#fetched.length > 0 && entry.index < this.#committed;
    const results = state.apply(entry, this.#isInBacklog);
    assert(state.appliedIndex === entry.index, 'apply advances the applied index');
    onEntry(entry, results);
    this.#batch.entries++;
    this.#batch.sizeBytes += stored.bytes.length;
    const { entries, sizeBytes } = this.#batch;
    const isFull = this.#isInBacklog
      ? state.isBatchFull
      : entries >= UNFLUSHED_ENTRIES_MAX || sizeBytes >= UNFLUSHED_SIZE_BYTES_MAX;
    if (!isFull) return;
    this.#waitsForFlush = this.#flushing !== null;
    this.#flush();
  }

  #startReading(): void {
    const { log, state, mustYield, onReady, onFatal } = this.#options;
    const from = advance(state.appliedIndex, 1);
    // Committed entries are never cut, so what is read stays true.
    this.#reading = log
      .readEntries(from, this.#target, APPLY_READ_SIZE_BYTES_MAX)
      .catch((error: unknown): readonly StoredEntry[] => {
        // A snapshot may replace these entries, though, and then they are not needed.
        if (error instanceof EntriesGone || isBehindLog(this.#options)) return [];
        throw error;
      })
      .then((entries) => {
        const isRead = entries[0]?.desc.index === from;
        assert(isRead || isBehindLog(this.#options), 'a read starts where it was asked to');
        this.#fetched = isRead ? entries : [];
        this.#reading = null;
        if (this.#closed) return;
        if (this.#yield === null && mustYield?.()) this.#scheduleNextSlice(YIELD_MS);
        else onReady();
      })
      .catch(onFatal);
  }

  #scheduleNextSlice(delayMs: number): void {
    this.#yield = this.#options.clock.setTimer(delayMs, () => {
      this.#yield = null;
      this.#options.onReady();
    });
  }

  #flushLater(): void {
    if (this.#batch.entries > 0 && this.#flushTimer === null) this.#flushAtAge(UNFLUSHED_MS_MAX);
  }

  /** @param ageMs the age that the batch has when the timer fires */
  #flushAtAge(ageMs: number): void {
    this.#flushTimer = this.#options.clock.setTimer(UNFLUSHED_MS_MAX, () => {
      if (this.#isInBacklog && ageMs < BACKLOG_UNFLUSHED_MS_MAX) {
        this.#flushAtAge(ageMs + UNFLUSHED_MS_MAX);
        return;
      }
      try {
        this.#flush();
      } catch (error) {
        // An earlier database commit failed: this replica cannot continue.
        this.#options.onFatal(error);
      }
    });
  }

  /** Commits in the background. Applying continues meanwhile, by one batch at most. */
  #flush(): void {
    const { state, onFatal } = this.#options;
    // While the database is busy the batch stays in memory, so it must continue counting towards the bound.
    this.#isFlushDue = this.#flushing !== null;
    if (this.#isFlushDue) return;
    this.#flushTimer?.cancel();
    this.#flushTimer = null;
    this.#batch.entries = 0;
    this.#batch.sizeBytes = 0;
    state.flush();
    this.#flushing = state
      .flushed()
      .then(() => this.#onFlushed())
      .catch(onFatal);
  }

  #onFlushed(): void {
    this.#flushing = null;
    if (!this.#isFlushDue || this.#closed) return;
    this.#flush();
    if (!this.#waitsForFlush) return;
    this.#waitsForFlush = false;
    this.#options.onReady();
  }
}
