/**
 * Compacts the log when the applied log start has moved and a durable local snapshot covers the entries that go. The
 * core drops them first, then the disk.
 *
 * A log with base L - 1 can rebuild derived state only from a snapshot that needs no entry before L, so the newest
 * snapshot limits compaction.
 */
import { LogIndex } from '../../base/units.ts';
import type { Input } from '../../raft/effects.ts';
import type { SnapshotDesc } from '../../raft/entry.ts';
import type { RaftCore } from '../../raft/raft-core.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import type { DerivedState } from '../../store/state/derived-state.ts';
import type { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';

export interface LogCompactorOptions {
  readonly log: Pick<CommitLog, 'base' | 'segmentStarts' | 'compact'>;
  readonly core: Pick<RaftCore, 'status' | 'termAt' | 'membershipAt'>;
  readonly state: Pick<DerivedState, 'logStart'>;
  readonly files: Pick<SnapshotFiles, 'newest'>;
  /** Entries from here on are being read by others; null: none are. */
  readonly pinnedFrom: () => LogIndex | null;
  readonly feed: (input: Input) => void;
  /** Requests a snapshot, which would allow more of the log to be removed. */
  readonly wantSnapshot: () => void;
  readonly onCompacted: (base: SnapshotDesc) => void;
  readonly onFatal: (error: unknown) => void;
}

export class LogCompactor {
  readonly #options: LogCompactorOptions;
  #compacting: Promise<void> | null = null;
  #closed = false;

  constructor(options: LogCompactorOptions) {
    this.#options = options;
  }

  /** Call it when entries were applied, or a snapshot was taken. */
  check(): void {
    if (this.#compacting !== null || this.#closed) return;
    const { log, core, files, feed, wantSnapshot, onFatal } = this.#options;
    const base = this.#wantedBase();
    if (base === null) return;
    if ((files.newest?.logStart.index ?? 0) <= base.last.index) {
      wantSnapshot();
      return;
    }
    // The core has not been told of the latest applied entries yet.
    if (core.status().appliedIndex < base.last.index) return;
    feed({ kind: 'compacted', through: base.last.index });
    this.#compacting = log
      .compact(base)
      .then(() => this.#options.onCompacted(base))
      .catch(onFatal)
      .finally(() => {
        this.#compacting = null;
      });
  }

  /** Starts no further compaction. The log finishes or abandons one that is in progress. */
  close(): void {
    this.#closed = true;
  }

  #wantedBase(): SnapshotDesc | null {
    const { log, core, state } = this.#options;
    const startIndex = Math.min(state.logStart.index, this.#options.pinnedFrom() ?? Infinity);
    // This runs at every tick, and listing the segments takes longer the more there are.
    if (startIndex <= (log.base.desc?.last.index ?? 0) + 1) return null;
    const cut = log.segmentStarts().findLast(({ firstIndex }) => firstIndex <= startIndex);
    if (cut === undefined || cut.firstIndex <= 1) return null;
    const index = LogIndex(cut.firstIndex - 1);
    const term = core.termAt(index);
    if (index <= (log.base.desc?.last.index ?? 0) || typeof term !== 'number') return null;
    return {
      last: { term, index },
      endOffset: cut.physicalOffset,
      membership: core.membershipAt(index),
    };
  }
}
