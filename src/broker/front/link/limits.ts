/** Bounds and times between a node and its front processes (docs/operations/fronts.md). */
import { MIB } from '../../../base/sizes.ts';

export const LINK_LIMITS = {
  /** Unanswered requests of one front: a poll for each of its clients fits. Further calls are refused as busy. */
  openCountMax: 65_536,
  /** Total size of one front's unanswered requests. */
  openSizeBytesMax: 64 * MIB,
  /** While this much waits for a front to read it, the node reads no calls of that front. */
  unreadSizeBytesMax: 16 * MIB,
  /** Answers to calls that were already open still add to the unread bytes. A front that is this far behind is replaced. */
  abandonedSizeBytesMax: 256 * MIB,
  /** A front that takes longer to answer a question about its clients counts as having none. */
  askMs: 500,
} as const;

export const FRONT_LIMITS = {
  /** How often a node fetches the counters of a front. */
  reportPeriodMs: 250,
  /** Silence is counted in periods, not in time, so that a stall of the node itself kills no front: 10 s. */
  silentPeriodsMax: 40,
  /** Periods allowed for a start, on a machine that starts many processes at once: 60 s. */
  startPeriodsMax: 240,
  /** The pause before a restart doubles from `restartMsFirst` to `restartMsLast`. */
  restartMsFirst: 100,
  restartMsLast: 5_000,
  /** Once a front has served for this long, its restart pause goes back to `restartMsFirst`. */
  steadyMs: 60_000,
  /** After this many starts in a row that never served, the node ends: it must not stay in the routes. */
  failedStartsMax: 8,
  /** Accepted connections that no front has taken yet. Further ones are closed. */
  waitingConnectionsMax: 4_096,
  /** This exceeds the time that a closing endpoint takes to answer its calls in progress. */
  stopMsMax: 5_000,
} as const;
