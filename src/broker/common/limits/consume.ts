/** Bounds of polls, filters, deliveries and dead letters. */

import type { Bound } from '../../../base/shares.ts';
import { MIB } from '../../../base/sizes.ts';

export const CONSUME_LIMITS = {
  /** How long the poll of a client of unknown type waits before it gets nothing. */
  untypedPauseMs: 500,
  /** Messages in one answer. One acknowledgement can name them all. */
  batchSizeMax: 1_024,
  /** As in RocketMQ: what a push consumer is told to ask for, and the most that a classic POP may ask for. */
  usualBatchSize: 32,
  /** One answer, unless its first message alone is larger. */
  batchSizeBytesMax: 3.5 * MIB,
  invisibleMsMin: 1_000,
  invisibleMsMax: 12 * 60 * 60 * 1_000,
  waitMsMax: 60_000,
  handlesPerAckMax: 1024,
  /**
   * Deliveries of one topic to one consumer group, including those that wait for a retry. Every replica holds them in memory, and a
   * reset or deletion ends them in one entry, which must take less than an election timeout (ADR-3).
   */
  inFlightCountMax: 100_000,
  tagsPerFilterMax: 128,
  /** Queue units that one poll scans before it saves its progress in the log. */
  scannedUnitsMax: 4_096,
  /** An empty answer is sent this long before the caller's deadline. */
  answerMarginMs: 200,
} as const;

export const LEADER_SHARES = {
  /** Each holds its request and, with an SQL filter, its results: `foundMax` twice, about 0.7 MB. */
  polls: { what: 'waiting polls', userMax: 10_000 },
  pulls: { what: 'waiting pulls', userMax: 10_000 },
  /**
   * Per period of the sweep that removes silent consumers. The request names no user, so the topic is limited like one.
   */
  liteArrivals: { what: 'new lite consumers in a minute', userMax: 20_000 },
  /** In one topic, where the consumer group stands for the user. RocketMQ has this limit for all together. */
  liteSubscriptions: { what: 'lite subscriptions in a topic', userMax: 100_000 },
} as const satisfies Record<string, Bound>;

/**
 * A client may change its filter while its pull or poll waits, and need not tell anybody. So a request never skips a message
 * that was stored after it arrived. It stops there and ends early, and the client's next request has the filter that counts.
 * A request may have been on its way for long, so it skips only messages that were known before (last-pulls.ts, known-ends.ts).
 */
export const STOPPED = {
  /** How long it still waits for a match, so that a run of unwanted messages costs one more request, not one each. */
  waitMsMax: 1_000,
  /** A stopped poll ends at once if more than this many messages follow in the queue. */
  lookAheadMax: 64,
  /** Push consumers whose last answer a node remembers. One that is forgotten needs one more poll. */
  loopsMax: 10_000,
} as const;

/** Bounds of the leader's cache of filter results. */
export const MATCHERS = {
  countMax: 64,
  /** Messages whose result is cached: enough for the expired deliveries of a round plus one scan of new ones. */
  foundMax: 8_192,
} as const;

/** Bounds for reading messages only to apply an SQL filter; `scannedUnitsMax` bounds their number per scan. */
export const SCAN = {
  /** Bytes per scan. */
  sizeBytesMax: 16 * MIB,
  /** Concurrent reads. */
  batchMax: 32,
  batchBytesMax: MIB,
  /** Messages requested ahead of the first match, over all queues together. */
  lookAheadMin: 128,
  /** After this, the scan yields to heartbeats and other calls. */
  busyMsMax: 5,
} as const;

export const AUTO_RENEW = {
  invisibleMs: 60_000,
  scanPeriodMs: 5_000,
  /**
   * A delivery is renewed when less than this is left. Not much sooner: a client abandons a poll after 23 s and repeats it a
   * second later. Not much later: deliveries from a stopping node must be renewed before it is gone (`LEAVE_LIMITS.heldMs`).
   */
  renewBelowMs: 36_000,
  /** A client that is silent for this long counts as dead. */
  clientSilenceMsMax: 30_000,
  /** A consumer that has held a message for this long is stuck. */
  totalMsMax: 3 * 60 * 60 * 1_000,
  /** After a client's termination, time for its last acknowledgements to arrive. */
  releaseDelayMs: 1_000,
  /** Renewals per proposal. */
  renewalsPerProposalMax: 512,
} as const;

/** Messages whose consumer has vanished with them (group/messaging/pop/suspects.ts). */
export const SUSPECTS = {
  /** Suspects of two crashes that a consumer holds of one topic. Enough for the 20 threads of an official push consumer. */
  heldAfterTwoMax: 64,
  /** The same limit after three crashes. After a fourth crash, these suspects are tried one by one. */
  heldAfterThreeMax: 16,
  /**
   * The longest that a consumer gets no other messages: while it finishes none of its earlier work, and then during
   * each trial.
   */
  aloneMsMax: 60_000,
  /** A poll that waits because of a suspect is planned again this often. */
  recheckMs: 250,
  /** Between two trials, the polls of a consumer's other topics have this long to be planned again and answered. */
  recessMs: 500,
  /** A consumer that has not asked for the topic of its suspects for this long is free for its other topics. */
  claimMs: 1_000,
  /** Each broker group in turn has this long to start decisive trials, and then as long for them to end. */
  timeSliceMs: 1_500,
  /** Maximum deliveries that the leader tracks. An untracked delivery uses no attempt. */
  rememberedMax: 100_000,
  /** Maximum attempts of one message that are in doubt. Its next delivery waits until one is decided. */
  doubtsMax: 8,
} as const;

/** Bounds for remembering what polls were given, in case an answer is lost. */
export const LOST_ANSWERS = {
  /** Cached pairs of consumer group and topic; others are reloaded from derived state. */
  lanesMax: 1_024,
  /** Attempts per pair that are always kept, even long after their answer. */
  attemptsMin: 64,
  /** Delay before redelivering a single message that its client could never read, unless its invisible time is shorter. */
  pauseMs: 60_000,
} as const;

/** Bounds for the subscriptions that the leader tracks. */
export const SUBSCRIPTIONS = {
  /** Pairs of consumer group and topic. */
  watchesMax: 10_000,
  /** Distinct filters per pair. */
  filtersMax: 32,
  /** Longer than a long poll and the work after it. A gap between polls counts as at most this. */
  pollGapMsMax: 2 * 60 * 1_000,
  /** A member may be absent for this long, such as for a deployment and its rollback, and still get its messages. */
  absenceMsMax: 60 * 60 * 1_000,
  /** Minimum time between log lines about one consumer group and topic. */
  tellPeriodMs: 60 * 60 * 1_000,
} as const;

/** Members of one consumer group with different filters (ADR-37). */
export const MEMBER_FILTERS = {
  /** A filter counts this long for a new leader, after a lost connection, or after word from another broker group. Classic heartbeats come every 30 s. */
  presumedMs: 45_000,
  /** The most recent members that are remembered for each filter with which they poll. */
  pollersMax: 256,
  /** A consumer group with a longer filter is recorded as taking every message. */
  recordedLengthMax: 16_384,
  /** Due messages of a queue, beyond which polls stop at a message for another member instead of passing it. */
  leftMax: 1_024,
  /** How often leaders tell each other of differing filters, and a stopped request looks whether the other member has gone. */
  tellPeriodMs: 1_000,
  /** Timeout for telling one broker group. */
  callMs: 1_000,
  /** Pairs of consumer group and topic in one such call. */
  perCallMax: 64,
  /** A takeover whose message is unfinished after this long gives way to others. An orderly member may need 20 s for a lock. */
  takeoverMsMax: 60_000,
  /** Members keep the queues this long after their message is finished, since the next one would cost another rebalance. */
  keptMs: 5 * 60_000,
  /** Members that poll get the queues this long after the last pull, so that its member has saved its offsets. */
  givingWayMs: 7_000,
} as const;

/** Limits for requests about dead letters. */
export const DEAD_LETTERS = {
  perPageMax: 256,
  /** Offsets that one page reads. Several groups may share a dead-letter topic, so most may belong to others. */
  readPerPageMax: 4_096,
  /** One answer, unless its first letter alone is larger. */
  pageSizeBytesMax: 3 * MIB,
  perReplayMax: 64,
  /** Replayed letters counted per topic for its description; more are not counted. */
  countedReplaysMax: 10_000,
} as const;

/** What one step does of work that grows with a backlog or with the consumers. Other work goes on between two steps. */
export const STEPS = {
  /** Polls that one round of a dispatcher plans; fewer if each looks through a wide window (pop/due-window.ts). */
  pollsMax: 256,
  widePollsMax: 32,
  /** A round takes no further poll when its polls ask for this many messages, get this many bytes, or pass this many messages. */
  wantedMax: 1_024,
  sizeBytesMax: 32 * MIB,
  passedMax: 8_192,
  /** An idle lite poll with more subscriptions is planned in every round (pop/idle-polls.ts). */
  filedLiteTopicsMax: 64,
  /** Expired deliveries that a step looks at, beyond those that polls ask for. */
  dueLookedAtMax: 1_024,
  /** Deliveries of a client that is gone. */
  releasedMax: 512,
  /** The pause between two steps through expired deliveries, or through those of a client that is gone. */
  duePauseMs: 5,
  /** Dead letters on their way, for all dispatchers together and again for the sweep. */
  movesMax: 128,
  movesSizeBytesMax: 4 * MIB,
  /**
   * A sweep stops after it has examined this many deliveries without effect, or failed to move this many. The next
   * sweep continues.
   */
  sweptInVainMax: 16_384,
  movedInVainMax: 256,
  /** Dispatchers or pulls that are woken in one turn of the event loop. */
  wakesMax: 256,
  /** Calls with `renewalsPerProposalMax` deliveries that a node starts in one turn. */
  renewalCallsMax: 4,
  /** Pairs of consumer group and topic whose window is remembered. */
  windowsMax: 4_096,
} as const;

/** Clients that the leader remembers: more than a gRPC port can register. */
export const CLIENTS_MAX = 200_000;

/** Dead letters that hold their message group. */
export const LETTER_HOLDS = {
  describedMax: 20,
  /** The search for holds whose letter is gone. */
  sweepPeriodMs: 2_000,
  sweptMax: 256,
  /** With more unfinished message groups in an earlier span, all ordered messages of the queue wait for it. */
  openKeysMax: 1_000,
} as const;
