/** Bounds of pull consumers: their reads, offsets, locks and retries. */

import { MIB } from '../../../base/sizes.ts';

/** Limits for consumers that pull, as in RocketMQ 4. */
export const PULL_LIMITS = {
  /** A classic consumer asks for routes every 30 s, and divides the queues every 20 s. */
  formerRouteMs: 90_000,
  /** Messages per answer. */
  countMax: 1_024,
  /** Pairs of group and topic for which the leader remembers the last pull, and pairs of gRPC member and queue that it has met. */
  rememberedMax: 10_000,
  /** Pairs of broadcasting member and queue that retention by size waits for. */
  broadcastQueuesMax: 50_000,
  /** Longer than a long poll plus a client's pause after a failure. After this, receiving members take over the queues. */
  silenceMsMax: 60_000,
  /**
   * Pop members take the queues this long after the last classic member has unregistered. That member sends its last
   * offsets one-way.
   */
  leftMs: 2_000,
  /** How often waiting polls ask for the queues of pulling members. */
  recheckMs: 1_000,
  /** Pause before a pull looks again at a message that another consumer has in flight. */
  heldPauseMs: 500,
  /** Pairs of consumer group and topic that are rewound at the same time after a restore. */
  rewindsAtOnce: 64,
  /** Pause before a pull looks again for a span that has not begun. */
  spanPauseMs: 100,
  /** Consumer groups that one report of members creates. The next reports, or their pulls, create the others. */
  newGroupsPerReportMax: 256,
  /** Nodes report their members every 5 s; a report expires after this time. */
  reportSilenceMsMax: 12_000,
} as const;

/** Where a consumer starts in a queue that is new to it (group/core/consume/reader-starts.ts). */
export const READERS = {
  /** Broadcasting members in all topics, and deleted topics, that are remembered for one consumer group. */
  perGroupMax: 4_096,
  /** A start time from another broker group counts as this much earlier. `check` warns at a quarter of this skew. */
  clockSkewMs: 2_000,
  /** A classic client that got "no offset" asks where to start within this time. */
  startQuestionMs: 10_000,
  /** How often a broadcasting member's start in a queue is checked again. */
  recheckMs: 60_000,
} as const;

/** Pulls of messages that are far behind the end of the log (pull/cold-reads.ts). */
export const COLD_READS = {
  /** Live consumers stay well within this distance. */
  behindBytesMin: 64 * MIB,
  /** About a millisecond of a fast disk, which log writes share. */
  inFlightBytesMax: MIB,
  /** Each queue of a consumer group has one pull at a time. */
  waitingMax: 20_000,
} as const;

/** Reads that a node answers although it does not lead (ADR-22). */
export const FOLLOWER_READS = {
  /** How often a node has the leader confirm that its state is current. */
  confirmPeriodMs: 5_000,
  /** A follower applies entries within 50 ms. If it takes longer than this, the leader answers instead. */
  catchUpMsMax: 250,
  /** The lifetime of a pull permit, and so the delay until a reset reaches a lagging follower's consumers. */
  permitMs: 1_000,
  /** A pull from the follower's zone waits this long for a message there, and then at the leader. */
  zoneWaitMsMax: 1_000,
  /** Consumers of a zone stay with the leader while a member there lacks more of the log. */
  zoneLagBytesMax: 16 * MIB,
  /** Queues with a permit. */
  permitsMax: 20_000,
  /** An ordinary election is over sooner, and reads wait for it. The command line waits 3 s for one node. */
  leaderlessAfterMs: 2_000,
  /** How often a read that waits for a leader tries this node again. */
  retryPeriodMs: 500,
} as const;

/** Limits for queue locks: one member consumes a locked queue alone. */
export const QUEUE_LOCKS = {
  /** RocketMQ's value. Members trust a lock for 30 s and renew it every 20 s. */
  lockMs: 60_000,
  /** A lock with more time left than this is not renewed, which saves an entry. */
  renewBelowMs: 35_000,
  /** Clients learn the successor of a broker name within 30 s, and a lock taken just before that lasts its full time. */
  handOverMs: 90_000,
  /** Timeout for the retired group's answer. Members wait 1 s for a lock. */
  handOverCallMs: 500,
} as const;

/** For retries that pulling members sent back, when only receiving members are left. */
export const RETRY_HAND_OVER = {
  /** Copies that are settled together. */
  countMax: 64,
} as const;

export const RESET = {
  /** A time this recent means "now": mqadmin reads its own clock, and then looks for the brokers. */
  nowMsMax: 5_000,
  /** Retries that one entry skips. */
  batchCountMax: 256,
  /** Timeout of a call to another broker group that has spans of the queue. */
  callMs: 10_000,
} as const;

/** Limits for messages that a pulling consumer failed to consume. */
export const SEND_BACK = {
  /** Messages with the id of a member's copy that are read to see whether one is unfinished. */
  sameIdMax: 64,
  /** RocketMQ's value: 10 s after the first attempt, then one level more with each attempt. */
  firstDelayLevel: 3,
  /** Retries that clients request by default. */
  retriesMaxOfClients: 16,
  /** Copies with the same id that are compared to detect a repeated send-back. */
  comparedMax: 32,
  /** A client repeats a request within this time: it waits 5 s for an answer, and 5 s more before it consumes again. */
  repeatMsMax: 60_000,
} as const;
