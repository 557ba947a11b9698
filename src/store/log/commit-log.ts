/**
 * The contract of the commit log: the entries of the group behind a base, in one sequence of equal
 * segments, plus the superblock with this replica's identity, term and vote. docs/format/ has the bytes.
 *
 * Invariants:
 * - An entry never straddles two segments (placement: raft/entry.ts).
 * - Writes are performed in the order of `persist` calls; `onDurable` of one runs only after an
 *   fdatasync that covers it and everything before it, and after the superblock when it carries a
 *   hard state.
 * - The hard state of a write is durable before its entries touch the disk.
 * - A failed write or sync is reported once through `onFatal` and nothing is durable after it (H2).
 * - The log begins where a segment begins. What is removed in front of it is named by the base first.
 *
 * Not here: which entries to write (raft/), what they mean (store/state/).
 */
import type { LogIndex, NodeId, PhysicalOffset, Term } from '../../base/units.ts';
import type { HardState } from '../../raft/effects.ts';
import type { EntryDesc, EntryId, LogOutline, SnapshotDesc } from '../../raft/entry.ts';
import type { LoggedMembership } from '../../raft/membership.ts';
import type { LogOnDisk } from './log-on-disk.ts';
import type { LogRepairs } from './log-repairs.ts';
import type { RememberedPeer } from './remembered-peer.ts';

/** The owner of a directory; created once, checked in every handshake (H21, H22). */
export interface StoreIdentity {
  readonly clusterId: string;
  readonly groupId: string;
  readonly nodeId: NodeId;
  /** Names this directory, not the node: a wiped node comes back with another one. */
  readonly storeUuid: string;
  readonly segmentSizeBytes: number;
}

/** An entry with its bytes as they are on every disk and on the wire: header, payload, padding. */
export interface StoredEntry {
  readonly desc: EntryDesc;
  /** The length is `desc.sizeBytes`, except for a filler, which has only its header here; the rest is zeros. */
  readonly bytes: Uint8Array;
}

/** What a successor must know about the entry before it. Index 0 means that there is no such entry. */
export interface Tip {
  readonly index: LogIndex;
  /** One past the last byte of the entry. */
  readonly end: PhysicalOffset;
  readonly term: Term;
  readonly headerCrc: number;
}

/** The point after which a log starts. Entries up to `desc.last` were removed, or were never stored here. */
export interface LogBase {
  /**
   * null if nothing was ever removed; the membership is then the founding one. Otherwise `endOffset` is the start
   * of a segment.
   */
  readonly desc: SnapshotDesc | null;
  /** Header CRC of the entry `last`, which seeds the chain; CHAIN_SEED if `desc` is null. */
  readonly headerCrc: number;
}

/** A point up to which the log can be compacted. */
export interface SegmentStart {
  readonly firstIndex: LogIndex;
  /** Offset of the segment header. */
  readonly physicalOffset: PhysicalOffset;
  /** Header CRC of the entry before the segment. */
  readonly prevHeaderCrc: number;
}

/** The requested data lies below the base. This is not damage: a read may race with a compaction. */
export class EntriesGone extends Error {
  override readonly name = 'EntriesGone';
  /** The first entry that could be read when this was answered. */
  readonly firstIndex: LogIndex;
  constructor(what: string, firstIndex: LogIndex) {
    super(`${what} is gone: the log begins at entry ${firstIndex}`);
    this.firstIndex = firstIndex;
  }
}

export interface LogWrite {
  readonly hardState: HardState | null;
  /**
   * If set, the whole log is replaced by this base followed by `entries` (H18), and `truncateFrom` is ignored. No
   * entry above `last` may be known as committed.
   */
  readonly base: LogBase | null;
  /** Entries from here on are void. Never at or below a committed index: the core asserts it. */
  readonly truncateFrom: LogIndex | null;
  readonly entries: readonly StoredEntry[];
  /** The entries bypass the page cache: no consumer reads them on this node (ADR-18). */
  readonly isUncached?: boolean;
  /** Runs once, in order of the writes. An empty write completes after all before it. */
  readonly onDurable: () => void;
}

/** What start-up found; the core starts from it. `entries` and `memberships` can be released. */
export interface RecoveredLog {
  readonly hardState: HardState;
  readonly base: LogBase;
  /** The old entries after the base, which the start did not read. */
  readonly outline: LogOutline;
  /** All later entries, in order; at least one if any entry is old. */
  readonly entries: readonly EntryDesc[];
  /** The memberships in all config entries after the base. */
  readonly memberships: readonly LoggedMembership[];
  /** Highest index that some valid header, the base or the superblock proves committed. */
  readonly provenCommitIndex: LogIndex;
  /** How many times this directory has been opened, this time included. */
  readonly bootCount: number;
  /** The ids of recent starts, this one first. */
  readonly bootIds: readonly string[];
  /** Bytes of torn tail that were cut and copied to quarantine/; 0 when none. */
  readonly tornBytes: number;
  /** A torn tail was cut, so entries of unknown fate may be missing (log-extent poll). */
  readonly hasTornTail: boolean;
}

/** A durable term and last entry. Safe to tell to peers: never lower than what was promised to them. */
export interface DurableClaim {
  readonly term: Term;
  readonly last: EntryId;
}

export interface CommitLog {
  readonly identity: StoreIdentity;
  readonly recovered: RecoveredLog;
  /** Frees the lists in `recovered`. They must not be read afterwards. Idempotent. */
  releaseRecovered(): void;

  persist(write: LogWrite): void;
  /** Number of writes handed over whose `onDurable` has not run yet. */
  readonly pendingWrites: number;

  /** The base handed over last, durable or not. Reads use this one. */
  readonly base: LogBase;
  /** Every segment that holds entries, ascending; those of the last write included. */
  segmentStarts(): readonly SegmentStart[];
  /**
   * Forgets everything up to `desc.last`, which must be the last entry of a segment, applied here, and
   * covered by a durable snapshot of derived state (the caller's duty). The base is durable before the
   * first file goes; when it resolves, the files are gone. Idempotent; a crash at any step is harmless.
   * Rejects only when the disk has failed. Without room for the base it waits.
   */
  compact(desc: SnapshotDesc): Promise<void>;

  /** CRC of the header of the last entry handed to `persist`: seed of the next chain CRC. */
  readonly lastHeaderCrc: number;
  /** Index of the last entry handed to `persist`, or of the base. */
  readonly lastIndex: LogIndex;
  /** Header CRC of a recent entry or of the base, from memory; null for any other index. */
  recentHeaderCrcAt(index: LogIndex): number | null;
  /**
   * Header CRC of any entry, or of the base; null if the log has no such entry.
   * @throws CorruptionError if an old entry must be read, and is damaged
   */
  readHeaderCrc(index: LogIndex): Promise<number | null>;

  /**
   * Entries [from, to] when all are in the tail cache, without I/O; null otherwise.
   * The bytes must not be modified, and are valid until the next `persist` that truncates.
   */
  cachedEntries(from: LogIndex, to: LogIndex): readonly StoredEntry[] | null;
  /**
   * Entries from `from` on, at least one, at most to `to` and about `sizeBytesMax` bytes. Reads the
   * disk where the cache does not reach; verifies header and payload CRC.
   * A read that meets damage reports it, and by default waits a bounded time for its repair.
   * @throws CorruptionError when bytes on disk still do not match; EntriesGone.
   */
  readEntries(
    from: LogIndex,
    to: LogIndex,
    sizeBytesMax: number,
    options?: { readonly waitsForRepair: boolean },
  ): Promise<readonly StoredEntry[]>;
  /**
   * The entry that contains the byte; null if none does. For offsets that come from outside.
   * @throws CorruptionError when it is damaged on the disk
   */
  readEntryAt(physicalOffset: PhysicalOffset): Promise<StoredEntry | null>;
  /**
   * Raw bytes of a record inside a payload, not to be modified; from memory where possible.
   * @throws EntriesGone
   * @throws CorruptionError when its entry is damaged on the disk, and was not repaired in time
   */
  readRecord(physicalOffset: PhysicalOffset, sizeBytes: number): Promise<Uint8Array>;

  /** Access past all caches, for scrubbing and verifying. */
  readonly onDisk: LogOnDisk;
  readonly repairs: LogRepairs;
  /** Makes the next start scan the segment that holds this byte. Called before an exit for damage there. */
  distrustIndex(physicalOffset: PhysicalOffset): Promise<void>;

  /** The durable term, and the last durable entry under it. */
  readonly durable: DurableClaim;

  /** What this node remembers about the other members (H21 to H23), durable or not. */
  readonly peers: ReadonlyMap<NodeId, RememberedPeer>;
  /** Resolves when the record is durable; rejects only when the disk has failed. */
  rememberPeer(nodeId: NodeId, peer: RememberedPeer): Promise<void>;
  /** The record is stored with the next write of the superblock, at the latest at an orderly close. */
  notePeer(nodeId: NodeId, peer: RememberedPeer): void;
  /** Forgets a node that was removed for good, since the superblock has limited room. Stored like `notePeer`. */
  forgetPeer(nodeId: NodeId): void;

  /** The index is stored with the next write of the superblock. */
  noteCommitIndex(index: LogIndex): void;
  /** Writes the superblock, unless it has the noted index already. */
  saveCommitIndex(): void;
  /** Observed disk times, for metrics and the banner. */
  readonly diskStats: DiskStats;
  /** Finishes what was handed over, marks the superblock clean, releases the lock. Idempotent. */
  close(): Promise<void>;
}

export interface DiskStats {
  readonly syncCount: number;
  readonly writtenBytes: number;
  /** Age of the oldest unfinished write, 0 when idle (H11). */
  oldestPendingMs(): number;
  /** How long the oldest write has waited without the disk finishing an earlier write or a part of its segment. */
  withoutProgressMs(): number;
  /** Whether the oldest write waits for free space rather than for a slow disk (H10). */
  waitsForRoom(): boolean;
  /** Sync durations in ms at a quantile in [0, 1]; null before the first sync. */
  syncMsAt(quantile: number): number | null;
  /** Cumulative counts for a Prometheus histogram: [upper bound in seconds, count at or below]. */
  syncSecondsBuckets(): readonly (readonly [number, number])[];
  readonly syncSecondsSum: number;
}
