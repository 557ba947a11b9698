/** Defaults of the consensus core, each with its reason, and the relations that make them work. */
import { assert } from '../base/assert.ts';
import { MIB } from '../base/sizes.ts';

/** 150 ms at 50 ms a tick: three losses in a row fit into the shortest election timeout. */
export const HEARTBEAT_TICKS = 3;
/** 500 ms in an idle group, where heartbeats are the largest cost. Followers of every release wait twice as long. */
export const IDLE_HEARTBEAT_TICKS = 10;
/** 1 s: far above a disk flush, a round trip and a garbage collection together. */
export const ELECTION_TIMEOUT_TICKS_MIN = 20;
/** 2 s: the spread keeps split votes rare (Raft 5.2, 9.3) and the write gap under 3 s. */
export const ELECTION_TIMEOUT_TICKS_MAX = 40;
/** The first election timeout after a start is shorter by this factor: 250 to 500 ms. */
export const FIRST_TIMEOUT_DIVISOR = 4;
/** 250 ms: enough to reconnect to a leader whose connection broke, and to hear from it. */
export const RECONNECT_TICKS = 5;
/** The size of one append message. Larger ones delay the heartbeats behind them on the same stream. */
export const APPEND_SIZE_BYTES_MAX = 1 * MIB;
/** The window per peer: the bandwidth-delay product of a fast link, and the most that is resent after a lost stream. */
export const INFLIGHT_SIZE_BYTES_MAX = 16 * MIB;
/** Messages in flight per peer. This bounds the bookkeeping when messages are small. */
export const INFLIGHT_COUNT_MAX = 256;
/** Memory for entries without an outcome. Above this, proposals are refused before they are appended. */
export const UNCOMMITTED_SIZE_BYTES_MAX = 64 * MIB;
/**
 * Core and store describe each entry of this much committed log in memory, and a start reads it. It equals a peer's
 * window, so a follower that keeps up needs no older entry.
 */
export const RECENT_SIZE_BYTES = 16 * MIB;
/** If a leader has open entries and no commit for 3 s, its disk or its quorum's is stuck (L8, H11). */
export const PROGRESS_TIMEOUT_TICKS = 60;
/** 3 s after a start: time for the members of a group that lost power together to come back. */
export const EXTENT_POLL_TICKS = 60;
/** A node that lags by less than this catches up in a few milliseconds, during which writes are paused. */
export const HANDOVER_LAG_BYTES_MAX = 1 * MIB;
/** 30 s of calm before leadership moves to a preferred node: a move costs a gap in the writes. */
export const PREFERENCE_TICKS = 600;
/** A snapshot that was handed over is given 10 s to be installed before the peer is probed again. */
export const SNAPSHOT_PATIENCE_TICKS = 200;
/** Reads without an answer yet; more are refused. One round confirms all of them. */
export const READS_WAITING_MAX = 4096;
/** Strangers are remembered to raise one alarm each; beyond this many they are dropped in silence. */
export const STRANGERS_REMEMBERED_MAX = 64;

assert(ELECTION_TIMEOUT_TICKS_MIN > 3 * HEARTBEAT_TICKS, 'a leader survives three lost heartbeats');
assert(
  ELECTION_TIMEOUT_TICKS_MIN > IDLE_HEARTBEAT_TICKS + 3 * HEARTBEAT_TICKS,
  'an idle leader survives three lost heartbeats',
);
assert(RECONNECT_TICKS > HEARTBEAT_TICKS, 'a leader that lives is heard in time');
assert(ELECTION_TIMEOUT_TICKS_MAX > ELECTION_TIMEOUT_TICKS_MIN, 'election timeouts differ');
assert(APPEND_SIZE_BYTES_MAX <= INFLIGHT_SIZE_BYTES_MAX, 'a full message fits in the window');
assert(APPEND_SIZE_BYTES_MAX <= UNCOMMITTED_SIZE_BYTES_MAX, 'a full entry can be proposed');
assert(PROGRESS_TIMEOUT_TICKS > ELECTION_TIMEOUT_TICKS_MIN, 'a leader is given time to commit');
