/** Bounds of the calls between nodes and between broker groups. */

import { MIB } from '../../../base/sizes.ts';

/** Bounds for choosing the leader's time (leader-time.ts). */
export const CLOCKS = {
  /** Clocks within this distance agree: far more than NTP's error and that of a comparison. */
  apartMsMax: 2_000,
  /** If the clock falls behind by at most this much, the leader's time pauses instead of going back. */
  standStillMsMax: 5_000,
  /** A jump that persists for this long is accepted as a correction. */
  jumpLastsMsMin: 60_000,
  /** How often a node checks its own clock, and the others' clocks while its own is wrong. */
  pollPeriodMs: 1_000,
  comparePeriodMs: 10_000,
  /** How long a leader that has never compared its clock delays requests and timers: two attempts. */
  firstComparisonMsMax: 2_500,
} as const;

/** Asking the earlier owners of a fixed queue whether a consumer group has finished their spans. */
export const ORDER_GATE = {
  callMs: 2_000,
  /** The pause between two rounds is this share of the time waited so far, within these bounds. */
  pauseShare: 0.1,
  pauseMsMin: 20,
  pauseMsMax: 500,
  /** Pairs of consumer group and topic that are remembered. */
  rememberedMax: 10_000,
  /** Consumer groups that are subscribed at a new owner at the same time. */
  subscriptionsAtOnce: 64,
} as const;

/** A leader tells the other broker groups which consumer groups consume a topic. */
export const SUBSCRIPTION_SYNC = {
  callMs: 2_000,
  perCallMax: 256,
  /** Consumers that start together share a call. */
  gatherMs: 50,
  /** The pause before a missed notice is repeated is this share of the time since the last news, within these bounds. */
  pauseShare: 0.05,
  pauseMsMin: 500,
  pauseMsMax: 30_000,
  /** How often a leader asks whether it has been told all. It bounds how early a new consumer starts during an outage. */
  checkPeriodMs: 15_000,
  /** Queues of deleted topics that are examined to answer that question. If there are more, the answer is no. */
  formerQueuesMax: 10_000,
} as const;

export const GATEWAY_LIMITS = {
  /** Calls that wait for a leader. */
  waitingCallsMax: 4_096,
  /** Bodies of all calls in progress on this node. */
  heldBytesMax: 256 * MIB,
  /** Caps the deadline of a call from another process: the longest poll, with ample slack. */
  callMsMax: 120_000,
  /** Pause before a retry when the presumed leader denies leading or does not answer. */
  retryPauseMs: 50,
} as const;

/** Limits for what a node caches about the other broker groups. */
export const OTHER_GROUPS = {
  /** How often name servers are asked which groups there are. */
  pollPeriodMs: 10_000,
  /** A cached topic route of another group expires after this time. */
  routeAgeMsMax: 2_000,
  /** The expiry of a route from a group that is closed for the topic and has never stored it. */
  unusedRouteAgeMs: 30_000,
  routeCallMs: 1_000,
  /** Timeout for another group's part of the description of a fixed topic. */
  partCallMs: 2_000,
  routesMax: 10_000,
  /** Time that a poll waits in one group before it tries the next. */
  pollMs: 500,
  /** Time that a poll waits in the only group that has messages of a placed topic. A move may add another group. */
  lonePollMs: 2_000,
  /** Extra time for the answer to such a poll; then the next group is asked. */
  pollSlackMs: 2_000,
  /** Polls that begin in this node's group after it has filled a batch. Then the rotation goes on. */
  pollStaysMax: 15,
  /** Pairs of consumer group and topic whose place in the rotation a node remembers. */
  pollRotationsMax: 1_024,
} as const;

/** The leader's watch over its standbys. */
export const STANDBYS = {
  pollPeriodMs: 250,
  /** After an election, a send that the bound would refuse waits this long for the standbys to answer. */
  firstWordMsMax: 2_000,
  firstWordPollMs: 20,
  /** While messages flow, the positions are written to the log this often, and at once when a standby falls silent. */
  markPeriodMs: 5_000,
} as const;
