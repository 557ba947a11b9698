/** Bounds of inspection, each with its reason. An inspection's memory depends on none of the log's. */

/** Config entries are rare; of a log with more, the newest are shown. */
export const MEMBERSHIPS_KEPT_MAX = 64;
/** A tree of LMDB is never deeper: that would be 2^32 pages. */
export const DATABASE_DEPTH_MAX = 32;
