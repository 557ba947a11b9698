/** Bounds of derived state. Those marked LOG decide what apply does: changing one changes the format. */
import { KIB, MIB } from '../../base/sizes.ts';

/** Version of all keys and values; another one in the database means rebuild. */
export const DERIVED_FORMAT_VERSION = 3;

/** LOG. Messages whose ids are remembered: at 100 k/s the last ten seconds, which covers any retry. */
export const DEDUP_WINDOW_COUNT_MAX = 1_000_000;
/**
 * LOG. Messages whose ids are remembered however old: when a leader with a fast clock takes over, the
 * retries of the last leader's producers must still be recognised.
 */
export const DEDUP_WINDOW_COUNT_MIN = 65_536;
/** LOG. Store time over which ids are remembered: producers give up long before. */
export const DEDUP_WINDOW_MS = 10 * 60 * 1000;
/** LOG. Rows of deleted topics removed with each applied entry: bounds the work of one apply. */
export const PURGE_ROWS_PER_ENTRY = 256;
/**
 * LOG. Dead messages whose rows each applied entry removes: this many, plus two for each new
 * message, so that removal keeps up.
 */
export const TRIMMED_MESSAGES_PER_ENTRY = 64;
export const TRIMMED_MESSAGES_PER_MESSAGE = 2;
/** Rows of dead runs of the hash index that go with each applied entry. A block of 65,536 messages has about 128. */
export const TRIMMED_RUN_ROWS_PER_ENTRY = 64;
/** Maximum hash collisions that one query skips. Crafted keys must not block the event loop. */
export const HASH_COLLISIONS_MAX = 16_384;
/** LOG. A message with more keys has a row for each. This bounds a block of the hash index to 3 MiB. */
export const HASHED_KEYS_MAX = 4;
/** LOG. Longer keys and message ids are indexed by their SHA-256, within LMDB's bound of 1978 bytes. */
export const INDEX_KEY_SIZE_BYTES_MAX = 255;

/**
 * The filter over once keys. A false positive costs as much as a hundred sends, hence 4 bytes a key.
 * The largest generations take 320 MiB together, for 84 million keys.
 */
export const PRINT_FILTER = {
  keysMin: 2 ** 15,
  keysMax: 2 ** 23,
  keySizeBytes: 4,
  generationsMax: 10,
};
/** What one turn adds to a filter that is loading, some milliseconds of work; and the misses that are remembered. */
export const PRINT_ROWS = { warmedMax: 64, loadedKeysMax: 32_768, absentMax: 4_096 } as const;

/** The units in which the next message of a message group is looked for, before the index is asked. */
export const NEAR_UNITS_MAX = 128;

/** LOG. Deliveries that share a row lie within this many offsets. An acknowledgement of one rewrites the row. */
export const RUN_OFFSETS_MAX = 64;

/** LOG. Lines of the audit trail that are kept: years of an operator's work, read into memory at start. */
export const AUDIT_LINES_MAX = 1_000;
/** LOG. Tokens, used and unused: as many as a group may have members. */
export const JOIN_TOKENS_MAX = 32;
/** LOG. Nodes that have left: as many as a membership can name. */
export const RETIRED_NODES_MAX = 256;
/** LOG. Checkpoints whose notes stay: enough for a replica that was away for a while to compare. */
export const CHECKPOINTS_KEPT_MAX = 16;

/** Queues whose last chunk stays in memory after a flush: 1.8 KB each. */
export const HOT_TAILS_MAX = 4096;
/** Consume queue chunks kept after reading: consumers walk through them unit by unit. */
export const CHUNK_CACHE_MAX = 1024;
/** Message list chunks kept in memory besides the last one, for readers that each walk upwards. */
export const MESSAGE_LIST_CACHE_MAX = 16;
/** Progress of (group, topic, queue) kept in memory: every poll reads it. */
export const PROGRESS_CACHE_MAX = 16_384;
/** Accounts of consumer groups in memory after a commit, about 300 bytes each. */
export const ACCOUNT_CACHE_MAX = 16_384;
/** The names of a topic's consumer groups stay in memory from this many on. Reading fewer takes under a millisecond. */
export const KEPT_GROUP_NAMES_MIN = 256;
/** Pairs of group and topic whose set of pulled queues is kept in memory. */
export const PULLED_CACHE_MAX = 1_024;
/** Rows of each table with `isCached` that are kept in memory. */
export const ROW_CACHE_MAX = 4_096;
/** Pending changes that start a commit. More of them share each page that is written, but handing them over blocks the event loop longer. */
export const AUTO_FLUSH_CHANGES = 16_384;
/**
 * A backlog is committed in larger batches, because a commit rewrites a page for each queue, however few messages the
 * queue got. These bound the bytes of a batch's rows, and its queues, of which each holds 1.8 KB.
 */
export const BACKLOG_BATCH_SIZE_BYTES_MAX = 16 * MIB;
export const BACKLOG_BATCH_QUEUES_MAX = 32_768;
/** A commit that found no room on the disk is tried again after this time. */
export const NO_ROOM_RETRY_MS = 1_000;
/** The pages of a database up to this size are checked at every start: at most 2,048 reads. */
export const ALWAYS_CHECKED_SIZE_BYTES_MAX = 8 * MIB;
/**
 * A larger database is checked only in a crash loop: this many runs in a row, all begun within the window, did not close
 * it. The start after an ordinary crash or power cut must not depend on the size of the database.
 */
export const CRASH_LOOP_RUN_COUNT = 3;
export const CRASH_LOOP_WINDOW_MS_MIN = 30 * 60_000;
/** Leaves that the check reads at once. */
export const CHECKED_PAGES_AT_ONCE = 32;
/** Values share blocks of this size until they are committed. */
export const ROW_BLOCK_SIZE_BYTES = 64 * KIB;

/** All chunks of a snapshot but the last are this large, header included. Part of its format. */
export const SNAPSHOT_CHUNK_SIZE_BYTES = MIB;
/** Rows of a snapshot that are read in one turn of the event loop: about a millisecond. */
export const SNAPSHOT_ROWS_PER_TURN = 512;
/** A larger snapshot row is invalid: list chunks are the largest, about 1.6 MiB. */
export const SNAPSHOT_ROW_SIZE_BYTES_MAX = 16 * MIB;
/** What the log side may add to a snapshot: a membership is below 128 KiB. */
export const SNAPSHOT_ATTACHMENT_SIZE_BYTES_MAX = 256 * KIB;
/** Rows that an installation commits at once. */
export const INSTALL_COMMIT_ROWS = 4096;
/** Rows of two databases that are compared in one turn of the event loop. */
export const COMPARED_ROWS_PER_TURN = 256;
/** Rows of the live database that are copied for one comparison: a reader lives for a fraction of a second. */
export const COMPARED_SLICE = { rowsMax: 32_768, sizeBytesMax: 8 * MIB } as const;
/** A comparison gives up when it has fallen further behind the log in this many slices in a row. */
export const WIDENING_GAPS_MAX = 10;
/**
 * LMDB reuses no page that a reader can see, so the file grows with each commit while one is open, and never shrinks.
 * A commit ends the readers that are older than this. A snapshot needs longer for a larger database.
 */
export const READER_LIFE = { baseMs: 30_000, perMibMs: 1_000 } as const;
/** Differences that are listed one by one. A database with more should be rebuilt. */
export const DIFFERENCES_TOLD_MAX = 10;
/** Log bytes applied in one turn of the event loop when state is derived again: some milliseconds. */
export const REDERIVE_READ_SIZE_BYTES = 256 * KIB;

/** Topics whose placement and spans are kept in memory. One with 64 fixed queues takes about 20 KiB. */
export const LAYOUTS_MAX = 16_384;

/** Changes that the catalogue remembers. A broker group that is further behind takes a whole copy. */
export const CATALOGUE_JOURNAL_MAX = 32_768;

/** Queues whose offsets at earlier failovers are kept in memory. */
export const QUEUE_RUNS_MAX = 16_384;

/** A held message that was passed on is remembered this long, for a restore from backups that end this far apart. */
export const PASSED_KNOWN_MS = 24 * 60 * 60 * 1_000;

/** Look-ups share a thread until it has this many rows to bring into memory. It reads them one after the other. */
export const SHARED_WARM_KEYS_MAX = 64;

/** See kv/row-checksums.ts. */
export const ROW_CHECKSUMS = {
  /** Each commit gives checksums to this many old rows. They are read on the event loop, and may not be in memory. */
  stepRowsMax: 2_048,
  stepSizeBytesMax: 256 * KIB,
  /** A commit with more takes further memory, which is not kept. */
  reusedSizeBytesMax: 8 * MIB,
} as const;

/** The pass over all rows. It reads on the event loop, and its pages may not be in memory. */
export const ROW_SCRUB = {
  stepRowsMax: 256,
  stepSizeBytesMax: 64 * KIB,
  stepPauseMs: 250,
  passPauseMs: 10 * 60_000,
  /** Misses that are remembered until the next commit, and not verified again. */
  absentKeysMax: 16_384,
} as const;
