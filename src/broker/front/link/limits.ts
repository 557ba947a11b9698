/** Bounds and times between a node and its front processes (docs/operations/fronts.md). */
import { MIB } from '../../../base/sizes.ts';

export const LINK_LIMITS = {
  /** Unanswered requests of one front: a poll for each of its clients fits. Further calls are refused as busy. */
  openCountMax: 65_536,
  /** The same for their bytes. */
  openSizeBytesMax: 64 * MIB,
  /** While this much waits for a front to read it, the node reads no calls of that front. */
  unreadSizeBytesMax: 16 * MIB,
  /** Answers to calls that were open before still add to that. A front that is this far behind is replaced. */
  abandonedSizeBytesMax: 256 * MIB,
  /** A front that takes longer to answer a question about its clients counts as having none. */
  askMs: 500,
} as const;

export const FRONT_LIMITS = {
  /** How often a node fetches the counters of a front. */
  reportPeriodMs: 250,
  /** Counted in periods, not in time, so that a stall of the node itself kills no front: 10 s. */
  silentPeriodsMax: 40,
  /** The same for the start, on a machine that starts many processes at once: 60 s. */
  startPeriodsMax: 240,
  /** The pause before a restart doubles from the first to the last. */
  restartMsFirst: 100,
  restartMsLast: 5_000,
  /** A front that has served for this long restarts after the first pause again. */
  steadyMs: 60_000,
  /** After so many starts in a row that never served, the node ends: it must not stay in the routes. */
  failedStartsMax: 8,
  /** Accepted connections that no front has taken yet. Further ones are closed. */
  waitingConnectionsMax: 4_096,
  /** Above the time for which an endpoint answers the calls in progress when it closes. */
  stopMsMax: 5_000,
} as const;
