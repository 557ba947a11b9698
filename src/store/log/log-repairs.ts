/** The interface through which damage to an open log is repaired in place. The unit is a block of a segment. */
import { CorruptionError } from '../../base/errors.ts';
import type { LogIndex, PhysicalOffset } from '../../base/units.ts';
import type { EntryDesc } from '../../raft/entry.ts';
import type { LogDamage, LogRange } from './log-on-disk.ts';

/** Another replica. Nothing that it sends is trusted. */
export interface EntrySupplier {
  readonly name: string;
  /** @returns stored entries that end with `to` and begin at `from` or later, or why there are none */
  fetch(from: LogIndex, to: LogIndex): Promise<readonly Uint8Array[] | string>;
}

/** Bytes that were written, synced and read back from the device. */
export interface Restored {
  readonly path: string;
  /** The position of the first written byte in the file. */
  readonly position: number;
  readonly sizeBytes: number;
  /** The number of entries from suppliers; 0 for a segment header, or for bytes that the page cache still had. */
  readonly entryCount: number;
  readonly from: readonly string[];
  /** Other blocks that the same damage probably reaches. */
  readonly suspects: readonly PhysicalOffset[];
}

export interface Unrestored {
  readonly damage: LogDamage;
  /** The answer of each supplier, or the local obstacle. */
  readonly why: readonly string[];
  /** Whether only a restart can repair the damage. */
  readonly needsRestart: boolean;
}

/** Both fields are null if the block is intact, or no longer in the log. */
export interface Restoration {
  readonly restored: Restored | null;
  readonly left: Unrestored | null;
}

/** A read met damage that was not repaired in time. */
export class DamagedEntries extends CorruptionError {
  /** An offset in the damaged segment. */
  readonly physicalOffset: PhysicalOffset;
  constructor(cause: CorruptionError, physicalOffset: PhysicalOffset) {
    super(cause.message, { cause });
    this.physicalOffset = physicalOffset;
  }
}

/** Resolves when the read should be tried again: after the repair, or after a bounded time. */
export type DamagedReadListener = (range: LogRange, problem: string) => Promise<void>;

export interface LogRepairs {
  /** The blocks that a range within one segment touches, each named by its first byte. */
  blocksOf(range: LogRange): readonly PhysicalOffset[];
  /**
   * Compares a block with the known chain, and rewrites what differs. One call at a time.
   * @throws DiskError for any failure other than lost bytes or a full disk
   */
  restore(block: PhysicalOffset, suppliers: readonly EntrySupplier[]): Promise<Restoration>;
  /**
   * For another replica's repair: the entries near `index` whose own checksums are valid, ascending and with gaps.
   * They may be stale (H5).
   */
  salvage(
    index: LogIndex,
  ): Promise<readonly { readonly desc: EntryDesc; readonly bytes: Uint8Array }[]>;
  /** Replaces any earlier listener. Without one, a damaged read fails at once. */
  onDamagedRead(listener: DamagedReadListener): void;
}
