/** Bounds of administration, each with its reason. */
import { GIB, MIB } from '../../../base/sizes.ts';

/** A member that lags by more than the leader keeps in flight to it does not count as healthy. */
export const WELL_LAG_SIZE_BYTES_MAX = 16 * MIB;
/** `check` reports a standby that lacks messages older than this. */
export const STANDBY_LAG_MS_MAX = 60_000;
/** Free space that a new member needs, as a multiple of the leader's log: the log grows while it is copied. */
export const DISK_ROOM_FACTOR = 1.2;
/** A slower disk delays every write for which it is part of the majority. */
export const SYNC_MS_P99_MAX = 50;
/** Half of the shortest election timeout: beyond it a busy process looks like a dead one. */
export const LOOP_DELAY_MS_P99_MAX = 500;
/** Clocks affect store times, retention and delivery deadlines, never consensus. */
export const CLOCK_SKEW_MS_MAX = 500;
/** A scrub takes at most seven days; one day of grace. */
export const SCRUB_AGE_MS_MAX = 8 * 24 * 60 * 60 * 1_000;
/** A process that is swapped out misses heartbeats. */
export const SWAP_SIZE_BYTES_MAX = 64 * MIB;
/** Less free space than this lasts only hours. A small disk is judged by its free share instead. */
export const DISK_FREE_SIZE_BYTES_MIN = 1 * GIB;
export const DISK_FREE_SHARE_MIN = 0.1;

export function freeBytesNeeded(totalBytes: number | null): number {
  return Math.min(
    DISK_FREE_SIZE_BYTES_MIN,
    (totalBytes ?? Number.POSITIVE_INFINITY) * DISK_FREE_SHARE_MIN,
  );
}

/** A member that takes longer to report its health is listed as silent. */
export const HEALTH_ASK_MS_MAX = 1_000;
/** Time for one step of a change, from its entry to the end of the joint phase, including an election. */
export const STEP_MS_MAX = 10_000;
/** How often a step checks whether it is done: one tick of the replica. */
export const STEP_POLL_MS = 50;
/** How long a change waits for another one in progress, such as the pinning of stores. */
export const UNDER_WAY_MS_MAX = 2_000;
/** Time enough to set up and start the new machine. */
export const TOKEN_LIFETIME_MS = 24 * 60 * 60 * 1_000;
export const TOKEN_SIZE_BYTES = 24;
export const EVENTS_PER_ANSWER_MAX = 1_000;
/** Bounds operator text that goes into the log. */
export const ACTOR_LENGTH_MAX = 128;
export const ADDRESS_LENGTH_MAX = 256;
export const STORE_UUID_LENGTH_MAX = 64;
/** Total time of one call; the caller repeats its request for longer work. */
export const ADMIN_CALL_MS_MAX = 30_000;
/** Pause before a call is retried at another leader. */
export const ADMIN_RETRY_MS = 100;
/** Concurrent calls: operators and joining nodes are few. */
export const ADMIN_CALLS_MAX = 64;
/** How often a drained leader looks for a successor. */
export const DRAIN_PERIOD_MS = 500;
/** Time for a node to apply the entry that drains it. */
export const DRAIN_HEARD_MS_MAX = 2_000;
/** The window over which catch-up rates are measured. */
export const CATCHUP_WINDOW_MS = 10_000;
export const CATCHUP_SAMPLE_MS_MIN = 200;
export const CATCHUP_SAMPLES_MAX = 64;
/** Consumer groups named in one sentence of `check`. */
export const MIXED_SUBSCRIPTIONS_TOLD_MAX = 3;
/** Backlogs named in one sentence of `check`. */
export const BACKLOGS_TOLD_MAX = 5;
/** How often the leader checks whether all members support a higher feature level. */
export const FEATURE_POLL_PERIOD_MS = 5_000;
/** How often a node below the served feature level looks for members of an older version. */
export const MIGRATION_POLL_MS = 1_000;
/** How often a leader below the served feature level tries to raise it. Clients wait meanwhile. */
export const MIGRATION_LEADER_POLL_MS = 100;
/** How long a node below the served feature level waits for more members, once a majority has told its version. */
export const MIGRATION_STRAGGLER_MS_MAX = 200;
/** How long all members must support a level before it is raised automatically: the time to roll back an upgrade. */
export const FEATURE_SETTLED_MS = 10 * 60 * 1_000;

/** How soon a leader tries again to write a requirement that is not in the log yet. */
export const REQUIREMENT_POLL_MS = 500;

/** How often the leader looks for members whose location is not recorded yet. */
export const LOCATION_POLL_MS = 1_000;

export const CERTIFICATES = {
  /** The same interval at which nodes reread their certificate files. */
  pollMs: 10_000,
  /**
   * The interval while a member is unrecorded. If the member left before it was recorded, its certificate would stay
   * valid.
   */
  newcomerPollMs: 1_000,
  /**
   * A node that has left keeps forwarding requests until its clients have renewed their routes, so its certificate
   * stays valid this long.
   */
  graceMs: 30_000,
  callMs: 5_000,
} as const;

/** Recording the settings of a cluster that has kept them in files. */
export const SETTINGS_RECORDING = {
  pollMs: 10_000,
  /**
   * How long to wait for the nodes of an upgrade, which start one after another. The file of a node that stays down is
   * ignored.
   */
  memberWaitMs: 600_000,
  callMs: 5_000,
} as const;

/** Returning leadership to the zones that the group prefers. */
export const LEADER_ZONES = {
  pollPeriodMs: 1_000,
  /** How long a preferred voter must be healthy, so that a zone that comes and goes causes few transfers. Also the pause after a transfer. */
  fitMsMin: 30_000,
  /** Replaces `fitMsMin` while the leader is in none of the zones, where every write is likely to be slow. */
  fitMsMinOutside: 2_000,
} as const;

/** The actor in the audit trail for changes that the leader makes on its own. */
export const OWN_ACTOR = 'mq-raft';

/** Spreading the leaders of several broker groups over their machines. */
export const SPREADING = {
  /** How often a leader that could move asks the other groups. */
  pollPeriodMs: 30_000,
  askMs: 2_000,
  asksAtOnceCount: 8,
  /** No group moves for this long after any group has begun a transfer. This is well above the time that a transfer may take. */
  settleMs: 20_000,
  /** A group stays after it has tried to move, and after any change by an operator, such as a step of a rolling restart. */
  heldMs: 10 * 60 * 1_000,
  /** How long a group stays after an operator has chosen its leader. */
  heldAfterTransferMs: 60 * 60 * 1_000,
  /** The newest lines of the audit trail that are searched for such moves and changes. */
  eventsReadCount: 100,
} as const;

/** How often the leader asks members that do not follow it whether they are stranded. */
export const STRANDED_POLL_MS = 2_000;
