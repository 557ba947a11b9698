/** Bounds and defaults of the commit log, each with its reason. */
import { GIB, KIB, MIB } from '../../base/sizes.ts';
import { BATCH_SIZE_BYTES_MAX } from '../../io/disk.ts';
import { RECENT_SIZE_BYTES } from '../../raft/limits.ts';

/** The smallest segment that holds a header and an entry of some size; for tests. */
export const SEGMENT_SIZE_BYTES_MIN = 8 * KIB;
/** An entry states its size in 32 bits. */
export const SEGMENT_SIZE_BYTES_MAX = 2 * GIB;

/** The replication window of one peer, so that replicating and applying cause no reads. */
export const TAIL_CACHE_SIZE_BYTES_DEFAULT = 16 * MIB;
/**
 * Committed entries are kept up to this size, for live consumers. A larger cache moves every entry into V8's old
 * generation, which holds up to 64 MiB of dead buffers.
 */
export const COMMITTED_CACHE_SIZE_BYTES_MAX = 2 * MIB;

/** Size of one sequential read: some hundred messages of usual size. */
export const READ_AHEAD_SIZE_BYTES = 256 * KIB;
/** A read further than this from the previous one is not sequential. */
export const READ_AHEAD_GAP_SIZE_BYTES_MAX = 64 * KIB;
/** Sequential readers served at once. Bounds the memory, together with the size of a read. */
export const READ_AHEAD_WINDOWS_MAX = 16;

/** The smallest part of a large entry that is read and verified; its checksum costs less than the system call. */
export const VERIFIED_BLOCK_SIZE_BYTES = 16 * KIB;
/** Large entries whose block checksums stay in memory: about 6 MiB for 8 GiB of full entries. */
export const VERIFIED_ENTRIES_MAX = 8_192;

/** The proportions of the sparse index (ADR-21). Simulations shrink them, so that short logs have old entries. */
export interface IndexSizes {
  /** An entry is old once this much committed log follows it. Above 0: a start checks the index against that log. */
  readonly recentSizeBytes: number;
  /** The largest distance between two marks, except across a single entry. The smallest read of an old entry is this large. */
  readonly strideSizeBytes: number;
  /** The part of a segment that one page of marks covers. */
  readonly pageSpanSizeBytes: number;
  /** The index of a growing segment is written after this much. A start after a crash reads at most this much more. */
  readonly saveStepSizeBytes: number;
}

export const INDEX_SIZES: IndexSizes = {
  recentSizeBytes: RECENT_SIZE_BYTES,
  strideSizeBytes: VERIFIED_BLOCK_SIZE_BYTES,
  pageSpanSizeBytes: 8 * MIB,
  saveStepSizeBytes: 32 * MIB,
};
/** Pages of marks in memory: about 4 MiB, for 2 GiB of small entries. */
export const INDEX_PAGES_CACHED_MAX = 256;
/** Enough for the index head of a 1 GiB segment, unless the segment has many elections or membership changes. */
export const INDEX_HEAD_READ_SIZE_BYTES = 4 * KIB;
/** A head that claims more is taken as damaged. */
export const INDEX_HEAD_SIZE_BYTES_MAX = 64 * MIB;
/** Tips in one answer to the scrubber. */
export const KNOWN_TIPS_MAX = 1024;

/** One read of the recovery scan: large enough for the throughput of the disk. */
export const SCAN_WINDOW_SIZE_BYTES = 4 * MIB;

/**
 * How far apart the first and the last byte of writes that shared a sync can lie: what a log writer
 * leaves unsynced at most (8 MiB), plus the fillers among it, each smaller than one entry. Generous,
 * because a wider span only makes recovery more careful.
 */
export const UNSYNCED_SPAN_SIZE_BYTES_MAX = 64 * MIB;

/**
 * A start that has found every noted entry takes this many zeros for the end of the log. Unfinished writes and
 * unfinished cuts each lie within 64 MiB and some fillers, so neither leaves such a gap.
 */
export const END_ZEROS_SIZE_BYTES = 4 * UNSYNCED_SPAN_SIZE_BYTES_MAX;

/** At most this much of a torn tail is kept as evidence. */
export const QUARANTINE_SIZE_BYTES_MAX = 64 * MIB;

/** A segment that could not be prepared for lack of space is tried again after this time. */
export const PREPARE_RETRY_MS = 1000;

/** Segments kept open for writing: the current one, its neighbours, and one spare. */
export const OPEN_WRITER_SEGMENTS_MAX = 4;

/** Boot ids that are kept. A peer that missed more starts than this cannot recognise the store by them. */
export const BOOT_IDS_KEPT_MAX = 16;

/** Runs of good entries after damage that are tracked separately. A disk with more should be replaced. */
export const REGION_COUNT_MAX = 1024;

/** Distance between the remembered entry positions within such a run. */
export const MARK_STEP_SIZE_BYTES = 4 * MIB;

/** Up to this many unreadable places (EIO) count as rot; more mean a broken disk. */
export const UNREADABLE_PLACES_MAX = 2;
/** The unit in which a disk loses data. After a failed read, the range is read page by page. */
export const DISK_PAGE_SIZE_BYTES = 4 * KIB;

/** Size of one answer to a replica under repair. A larger entry is sent alone. */
export const REPAIR_READ_SIZE_BYTES_MAX = MIB;
/** Entries looked at for one such answer. */
export const REPAIR_READ_ENTRIES_MAX = 4096;
/** Repaired entries written with one sync: one batch of the log writer. */
export const REPAIR_BATCH_SIZE_BYTES_MAX = BATCH_SIZE_BYTES_MAX;
/** Entries in such a batch. A power cut may keep every other one, and each then becomes a run of its own. */
export const REPAIR_BATCH_ENTRIES_MAX = 8192;

/** The unit in which an open log is repaired: one answer of a peer, and one sync. */
export const RESTORE_BLOCK_SIZE_BYTES = REPAIR_READ_SIZE_BYTES_MAX;
/** After this many places that no peer supplies, the rest of the block waits for the next attempt. */
export const RESTORE_GAPS_MAX = 4;

/** A segment file this many segments away from the others does not belong to this log. */
export const MISSING_SEGMENTS_MAX = 65_536;
