/** Bounds of reading the log in the background, each with its reason. */
import { KIB, MIB } from '../../../base/sizes.ts';

/** The lowest rate, however small the log, so that a node that runs only briefly still makes progress. */
export const SCRUB_BYTES_PER_SECOND_MIN = MIB;
/**
 * Each pass is paced to end before the next begins. With two per period, every byte is read at least once per
 * period, even though new segments shift the order of a pass.
 */
export const SCRUB_PASSES_PER_PERIOD = 2;

/** How much of a pass a kill can lose. Each save costs two syncs. */
export const SCRUB_SAVE_INTERVAL_MS = 10_000;
/** The times of a million segments. A larger file is damaged. */
export const SCRUB_TIMES_SIZE_BYTES_MAX = 16 * MIB;

/** Size of one read, unless an entry is larger; small, so that other I/O does not wait long behind it. */
export const SCRUB_READ_SIZE_BYTES = 512 * KIB;
/** One read for a checkpoint. Hashing it blocks the event loop for about a millisecond. */
export const DIGEST_READ_SIZE_BYTES = MIB;
/**
 * After hashing one read, a digest rests at least this many times as long. Under a small CPU quota, a rate in bytes alone lets it
 * take most of the thread, and a leader misses its heartbeats.
 */
export const DIGEST_REST_FACTOR = 15;
/** Entries of one read: bounds the work of one turn of the event loop. */
export const SCRUB_READ_ENTRIES_MAX = 4096;

/** The scrubber pauses while a log write has been pending for this long. */
export const SCRUB_YIELD_PENDING_MS = 20;
/** Length of one such pause. */
export const SCRUB_YIELD_PAUSE_MS = 100;
/** After this many pauses in a row the scrubber reads anyway: a disk that is always slow also rots. */
export const SCRUB_YIELD_PAUSES_MAX = 100;
