/** Limits on serving backups. */
import { MIB } from '../../base/sizes.ts';

/** The rate for all backups of a node together: half a Gbit/s, as for snapshots. A caller may ask for less. */
export const BACKUP_BYTES_PER_SECOND_MAX = 64 * MIB;
/** The amount that is read from the log and sent in one piece. */
export const BACKUP_CHUNK_SIZE_BYTES = MIB;
/** Concurrent backups; each pins this node's log. */
export const BACKUP_HOLDERS_MAX = 4;
/** A pin ends after this much silence from its holder, which leaves time to reconnect. */
export const BACKUP_LEASE_MS = 60_000;
/** The longest that a backup may pin this node's disk space. */
export const BACKUP_HELD_MS_MAX = 24 * 60 * 60 * 1000;
/** The most holders that are remembered as having exceeded `BACKUP_HELD_MS_MAX`. */
export const BACKUP_HOLDERS_KEPT_MAX = 2 * BACKUP_HOLDERS_MAX;
/** A follower learns what is committed with the next message of the leader. */
export const COMMIT_WAIT_MS = 5_000;
/** How long to wait for the first snapshot of a young group; the taker pauses between two snapshots. */
export const SNAPSHOT_WAIT_MS = 20_000;
export const POLL_MS = 50;
/** A receiver that reads nothing for this long counts as gone. */
export const BACKUP_STALL_MS_MAX = 30_000;
