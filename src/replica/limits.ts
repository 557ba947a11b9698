/** Every queue, batch and timeout of the replica, with its reason. */
import { assert } from '../base/assert.ts';
import { GIB, KIB, MIB } from '../base/sizes.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../raft/entry.ts';
import { INFLIGHT_SIZE_BYTES_MAX } from '../raft/limits.ts';
import { MEMBER_COUNT_MAX } from '../raft/membership.ts';

/** Proposals waiting for a place in the log; above this they are refused as `busy`. */
export const QUEUED_SIZE_BYTES_MAX = 64 * MIB;
export const QUEUED_COUNT_MAX = 65_536;
/** The size of one entry: large enough that headers and syncs cost little, small enough to read and apply in a turn. */
export const PACKED_SIZE_BYTES_MAX = MIB;
/** RocketMQ's default for one message is 4 MiB; a batch or a message with properties is larger. */
export const PROPOSAL_SIZE_BYTES_MAX = 8 * MIB;
/**
 * The leader packs nothing while this many log writes are pending. With 1, proposals gather into the next entry for
 * at least as long as the disk needs for the previous one.
 */
export const LOG_WRITES_PENDING_MAX = 1;
/** They then gather until that entry is applied, within these bounds. So a distant majority has several entries in flight. */
export const GATHER_MS_MAX = 5;
export const GATHER_SIZE_BYTES_MAX = 256 * KIB;
/** After this many entries with one record each, an idle leader packs without waiting for the other sockets. */
export const SERIAL_ENTRY_COUNT = 64;
/** How long an appended proposal may wait for its outcome after leadership is lost. */
export const OUTCOME_WAIT_MS = 10_000;

/** Callers waiting for a read barrier; those of one turn share one round of heartbeats. */
export const READ_BARRIERS_MAX = 65_536;

/** Applying yields to the event loop after this much, whichever comes first. */
export const APPLY_TURN_SIZE_BYTES_MAX = 8 * MIB;
export const APPLY_TURN_MS_MAX = 10;
/** One read is verified, and in a rebuild also indexed, in one turn: about 2,500 small entries. */
export const APPLY_READ_SIZE_BYTES_MAX = 512 * KIB;
/** A node that copies old entries applies again when none have arrived for this long: below about 30 MiB/s. */
export const COPY_GAP_MS_MIN = 30;
/** A follower puts off applying until it has received this much, or until the next tick. */
export const APPLY_DEFERRED_SIZE_BYTES_MAX = 64 * KIB;
/** Committed entries that wait this long to be copied or applied are reported as a task. */
export const BACKLOG_AGE_MS_MIN = 1_000;
/**
 * Derived state is committed to its database after this many entries, bytes or milliseconds. At most two batches are
 * in memory: one being committed and one growing.
 */
export const UNFLUSHED_ENTRIES_MAX = 4096;
export const UNFLUSHED_SIZE_BYTES_MAX = 32 * MIB;
export const UNFLUSHED_MS_MAX = 500;
/** A backlog is committed when derived state says that its batch is full, or after this long. A crash repeats that work. */
export const BACKLOG_UNFLUSHED_MS_MAX = 5_000;

/** Messages to one peer that wait for entries to be read from disk; the core's window is smaller. */
export const READING_COUNT_MAX = 512;

/** A leader steps down when a log write has been pending for this long (H11). */
export const DISK_STALLED_MS = 3_000;
/** The process exits when a log write waits, and the disk has made no progress for this long. */
export const DISK_FAILED_MS = 20_000;

/** Frames to one peer that the socket has not taken yet: twice the core's window per peer. */
export const OUTBOUND_SIZE_BYTES_MAX = 32 * MIB;
/** The largest frame: one entry of the largest proposal, with room for everything around it. */
export const FRAME_SIZE_BYTES_MAX = 16 * MIB;
export const FRAME_OVERHEAD_SIZE_BYTES_MAX = 64 * KIB;
export const HANDSHAKE_MS_MAX = 2_000;
/** The first retry comes at once, the others after a growing pause with jitter. */
export const RECONNECT_MS_MIN = 100;
export const RECONNECT_MS_MAX = 1_000;
/** The pause after a refusal. Only an operator can change the answer. */
export const REFUSED_PAUSE_MS = 5_000;
/** A stream that lasted this long was healthy, so its loss resets the backoff. */
export const STREAM_HEALTHY_MS = 1_000;
/**
 * Streams to and from a removed member stay open for this long, so that it can receive and acknowledge the entry that
 * removes it.
 */
export const FAREWELL_MS = 10_000;
/** Once a member's removal is committed, its streams end after this long. It learns of the removal from the refusals. */
export const DISMISSAL_MS = 500;
/**
 * A node exits after a majority has refused it for this long. It retries every 5 s, so each peer has been asked
 * several times, and the refusals have shown in the log and the status.
 */
export const REFUSED_BY_GROUP_MS = 30_000;
/** A node that finds its removal in its log runs on for this long, to tell the others who should lead. */
export const REMOVED_BY_LOG_MS = 1_000;
/** A node that its peers refuse as removed runs on for this long. The time is short, so that clients reconnect soon. */
export const REMOVED_BY_PEERS_MS = 1_000;
/** The pause before store ids are proposed again after a temporary refusal. */
export const PIN_RETRY_TICKS = 20;
/** Nodes outside the membership that may be connected at once; a newer membership cannot have more. */
export const STRANGERS_MAX = MEMBER_COUNT_MAX;
/** Pings on a gRPC stream to a peer that cannot frame its streams. */
export const KEEPALIVE_INTERVAL_MS = 1_000;
/** The port's own pings only free what a vanished caller held, and every idle connection pays for them. */
export const PORT_KEEPALIVE_INTERVAL_MS = 10_000;
export const KEEPALIVE_TIMEOUT_MS = 2_000;
/** HTTP/2 window of a gRPC client of a peer. A smaller one than the core's would limit a distant link. */
export const FLOW_WINDOW_SIZE_BYTES = INFLIGHT_SIZE_BYTES_MAX;

/** How often a damaged replica checks whether the group still needs it. */
export const DAMAGE_POLL_MS = 5_000;
/** How long a damaged replica tries to hand over before it exits; a handover takes a few milliseconds. */
export const HANDOVER_BEFORE_END_MS = 5_000;

export const TICK_MS = 50;
/** Ticks whose delay is kept for metrics and the health report: one minute. */
export const TICK_DELAYS_KEPT_MAX = 1_200;
assert(
  PROPOSAL_SIZE_BYTES_MAX + ENTRY_HEADER_SIZE_BYTES + FRAME_OVERHEAD_SIZE_BYTES_MAX <=
    FRAME_SIZE_BYTES_MAX,
  'the largest entry fits in a frame',
);
assert(FRAME_SIZE_BYTES_MAX < 2 * GIB, 'a frame size fits in a 32-bit length');
assert(DISK_STALLED_MS < DISK_FAILED_MS, 'a stalled disk is noticed before it counts as failed');
