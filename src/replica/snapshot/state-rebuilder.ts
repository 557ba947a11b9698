/**
 * Rebuilds derived state that is behind the log start: after a snapshot was installed, or at a start that finds
 * derived state lost or too old. The rows come from a snapshot at index S, the rest from the entries up to S, which
 * must be committed here first (H18). Until then nothing is applied.
 *
 * No progress is stored: the log's base, the snapshots and the applied index always determine the next step. So a
 * crash, a second snapshot or a change of leader costs only time.
 */

import { assert } from '../../base/assert.ts';
import { CorruptionError, FatalError } from '../../base/errors.ts';
import type { TaskProgress } from '../../base/task-progress.ts';
import { advance, LogIndex } from '../../base/units.ts';
import { type CommitLog, EntriesGone } from '../../store/log/commit-log.ts';
import type { DerivedHome } from '../../store/state/derived-home.ts';
import type { CommittedEntry, DerivedState } from '../../store/state/derived-state.ts';
import type { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';
import type { SnapshotInfo } from '../../store/state/snapshot/snapshot-info.ts';
import type { SwitchableState } from '../../store/state/switchable-state.ts';
import { committedEntryOf } from '../committed-entry.ts';
import { APPLY_READ_SIZE_BYTES_MAX } from '../limits.ts';

export interface StateRebuilderOptions {
  readonly log: Pick<CommitLog, 'base' | 'readEntries'>;
  readonly state: SwitchableState;
  readonly home: DerivedHome;
  readonly files: SnapshotFiles;
  /** May pause the rebuild (yielding.ts). */
  readonly beforeRead?: () => Promise<void>;
  /** Resolves when the present state is read only through `state`. */
  readonly beforeSwitch: () => Promise<void>;
  readonly onRebuilt: (info: SnapshotInfo) => void;
  readonly onProgress?: ((progress: TaskProgress) => void) | undefined;
  readonly onFatal: (error: unknown) => void;
}

export class StateRebuilder {
  readonly #options: StateRebuilderOptions;
  #committedIndex = LogIndex(0);
  #rebuilding: { readonly done: Promise<void>; readonly info: SnapshotInfo } | null = null;
  #progress: TaskProgress | null = null;
  #closed = false;

  constructor(options: StateRebuilderOptions) {
    this.#options = options;
  }

  /** Nothing can be applied: the next entry that derived state needs is not in the log. */
  get isNeeded(): boolean {
    return isBehindLog(this.#options);
  }

  /** No snapshot here fits the log: one must come from elsewhere. */
  get isSnapshotMissing(): boolean {
    return this.isNeeded && this.#usable.length === 0;
  }

  /** The snapshot that the rebuild waits for or uses. */
  get subject(): SnapshotInfo | null {
    if (this.#rebuilding !== null) return this.#rebuilding.info;
    return this.isNeeded ? (this.#usable[0] ?? null) : null;
  }

  get isRebuilding(): boolean {
    return this.#rebuilding !== null;
  }

  /** null unless a rebuild runs. */
  get progress(): TaskProgress | null {
    return this.#progress;
  }

  /** Entries up to here are committed and durable. */
  commitTo(index: LogIndex): void {
    this.#committedIndex = LogIndex(Math.max(this.#committedIndex, index));
    this.check();
  }

  /** Also call it when a snapshot has arrived. */
  check(): void {
    if (this.#closed || this.#rebuilding !== null || !this.isNeeded) return;
    const info = this.#usable.findLast(({ appliedIndex }) => appliedIndex <= this.#committedIndex);
    if (info === undefined) return;
    const done = this.#rebuild(info)
      .catch(this.#options.onFatal)
      .finally(() => {
        this.#rebuilding = null;
        this.#progress = null;
        // Continue with what arrived meanwhile, or with the next snapshot if this one was damaged.
        this.check();
      });
    this.#rebuilding = { done, info };
  }

  async idle(): Promise<void> {
    while (this.#rebuilding !== null) await this.#rebuilding.done;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.idle();
  }

  /** The snapshots whose entries the log has or will have, ascending. */
  get #usable(): readonly SnapshotInfo[] {
    const { files } = this.#options;
    return files.all.filter(({ logStart }) => logStart.index > baseIndexOf(this.#options.log));
  }

  async #rebuild(info: SnapshotInfo): Promise<void> {
    const { files, home, log, state, beforeSwitch, onRebuilt } = this.#options;
    const base = log.base;
    const release = files.hold(info.appliedIndex);
    try {
      const staged = await home.stage({
        chunks: () => this.#chunks(info),
        entries: (from, to) => this.#entries(from, to),
      });
      await beforeSwitch();
      if (this.#closed || baseIndexOf(log) > info.appliedIndex) return await staged.discard();
      await staged.activate(state);
      // Entries after the snapshot may have been applied while the old database was being closed.
      assert(state.appliedIndex >= info.appliedIndex, 'a snapshot brings the state at its index');
      onRebuilt(info);
    } catch (error) {
      // Another snapshot replaced the log during the read, and is used next.
      if (error instanceof EntriesGone || log.base !== base) return;
      if (!(error instanceof CorruptionError)) throw error;
      await files.setAside(info.appliedIndex, error.message);
    } finally {
      release();
    }
  }

  async *#chunks({ appliedIndex, chunkCount: total }: SnapshotInfo): AsyncGenerator<Uint8Array> {
    let done = 0;
    for await (const chunk of this.#options.files.chunks(appliedIndex)) {
      if (this.#closed) throw new EntriesGone('A state that is being closed', appliedIndex);
      this.#report({ kind: 'snapshot-install', unit: 'chunks', done: done++, total });
      yield chunk;
    }
  }

  #report(progress: TaskProgress): void {
    this.#progress = progress;
    this.#options.onProgress?.(progress);
  }

  async *#entries(from: LogIndex, to: LogIndex): AsyncGenerator<CommittedEntry> {
    for (let next = from; next <= to;) {
      await this.#options.beforeRead?.();
      if (this.#closed) throw new EntriesGone('A state that is being closed', next);
      this.#report({ kind: 'rebuild', unit: 'entries', done: next - from, total: to - from + 1 });
      for (const stored of await this.#read(next, to)) {
        yield committedEntryOf(stored);
        next = advance(stored.desc.index, 1);
      }
    }
  }

  async #read(from: LogIndex, to: LogIndex) {
    const { log } = this.#options;
    const base = log.base;
    try {
      return await log.readEntries(from, to, APPLY_READ_SIZE_BYTES_MAX);
    } catch (error) {
      if (!(error instanceof CorruptionError) || log.base !== base) throw error;
      // The damage is in the log, not in the snapshot.
      throw new FatalError('logDamaged', `Cannot continue with a damaged log: ${error.message}`, {
        cause: error,
      });
    }
  }
}

/** Whether the next entry that derived state needs has been removed from the log. */
export function isBehindLog({
  log,
  state,
}: {
  readonly log: Pick<CommitLog, 'base'>;
  readonly state: Pick<DerivedState, 'appliedIndex'>;
}): boolean {
  return state.appliedIndex < baseIndexOf(log);
}

export function baseIndexOf({ base }: Pick<CommitLog, 'base'>): LogIndex {
  return base.desc?.last.index ?? LogIndex(0);
}
