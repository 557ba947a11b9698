/** Named bounds of the broker, each with its reason. What clients may send is RocketMQ's, section by section. */
import { KIB, MIB } from '../../base/sizes.ts';

/** What a client may say. The numbers without a reason are RocketMQ's. */
export const MESSAGE_LIMITS = {
  /** Unless set otherwise. With its envelope a delivery stays below 4 MiB, the most that several official clients read. */
  bodySizeBytesMax: 4 * MIB - 64 * KIB,
  /** A batch is stored in one turn, and must not outlast an election timeout. RocketMQ's batch example sends 13,500. */
  messagesPerSendMax: 16_384,
  /** One proposal, with room for the records' headers. Also the largest body that can be set. */
  sendSizeBytesMax: 6 * MIB,
  messageIdLengthMax: 128,
  messageGroupSizeBytesMax: 63,
  /** All texts of the producer, with their separators. The broker adds up to 3.7 KiB; a record holds 32. */
  separatedSizeBytesMax: 28_800,
  /** All properties of a record that no producer sent. Retries and dead letters add some, up to the format's 32 KiB. */
  storedPropertiesSizeBytesMax: 30 * KIB,
  /** A producer group, or a part of a reply address. */
  clientTextSizeBytesMax: 256,
} as const;

/** Narrower limits for gRPC producers, as in RocketMQ's proxy. */
export const GRPC_MESSAGE_LIMITS = {
  messagesPerSendMax: 1024,
  propertyCountMax: 128,
  /** Keys, values, tag and message keys together, in UTF-8. */
  propertiesSizeBytesMax: 16 * KIB,
  traceContextSizeBytesMax: 4 * KIB,
} as const;

export const NAME_LIMITS = {
  topicLengthMax: 127,
  /** Leaves room for `%DLQ%` within the length of a topic. */
  groupLengthMax: 120,
  clientIdLengthMax: 256,
} as const;

export const METADATA_LIMITS = {
  queueCountMax: 1024,
  /** Per topic. Each priority has its own queue, and each poll looks at all queues. */
  prioritiesMax: 64,
  maxAttemptsMax: 1000,
  /** Before a second attempt: less would be a busy loop of the consumer. */
  retryDelayMsMin: 10,
  /** Auto-creation by mistyped names must not fill the tables of every replica. */
  topicCountMax: 10_000,
  groupCountMax: 10_000,
  /** Messages whose size is read to tell how large a topic is. */
  sizeSamplesMax: 256,
  /** Of a list, without a pause: messages wait so long. */
  sliceMsMax: 4,
} as const;

export const DEFAULT_QUEUE_COUNT = 4;
/** 16 retries. */
export const DEFAULT_MAX_ATTEMPTS = 17;

export const CONSUME_LIMITS = {
  batchSizeMax: 32,
  /** One answer, unless its first message alone is larger. */
  batchSizeBytesMax: 3.5 * MIB,
  invisibleMsMin: 1_000,
  invisibleMsMax: 12 * 60 * 60 * 1_000,
  waitMsMax: 60_000,
  handlesPerAckMax: 1024,
  tagsPerFilterMax: 128,
  /** Units that one poll looks at before it notes its progress in the log. */
  scannedUnitsMax: 4_096,
  /** Long polls at the leader. Each holds its request, and with a filter in SQL what it found: `foundMax` twice, about 0.7 MB. */
  pollsMax: 10_000,
  /** An answer that finds nothing leaves this much before the caller's deadline. */
  answerMarginMs: 200,
} as const;

/** Limits for consumers that pull, as in RocketMQ 4. */
export const PULL_LIMITS = {
  /** Messages of one answer. */
  countMax: 1_024,
  /** Pairs of group and topic for which the leader remembers the last pull. */
  rememberedMax: 10_000,
  /** Queues of broadcasting members, each counted, for which retention by size waits. */
  broadcastQueuesMax: 50_000,
  /** Longer than a long poll and the pause of a client after a failed one. Then members that receive have the queues. */
  silenceMsMax: 60_000,
  /** Pause before a pull looks again at a message that another consumer has in flight. */
  heldPauseMs: 500,
  /** Nodes report their members every 5 s; a report expires after this time. */
  reportSilenceMsMax: 12_000,
} as const;

/** Messages that are looked up by their key. */
export const FOUND = {
  countMax: 64,
  /** Index entries read for one query; those outside its time range count too. */
  lookedAtMax: 1_024,
  sizeBytesMax: 4 * MIB,
  /** In which a tool asks all nodes that it wants to ask: a connection to one that is dead takes 3 s. */
  sameQuestionMs: 5_000,
  sameQuestionsMax: 1_024,
} as const;

/** Limits for queue locks: one member consumes a locked queue alone. */
export const QUEUE_LOCKS = {
  /** RocketMQ's. Members trust a lock for 30 s and renew it every 20 s. */
  lockMs: 60_000,
  /** A lock with more time left than this is not renewed, which saves an entry. */
  renewBelowMs: 35_000,
} as const;

/** Which clock the leader goes by (leader-time.ts). */
export const CLOCKS = {
  /** Clocks that are closer agree: far more than NTP leaves, and than the error of a comparison. */
  apartMsMax: 2_000,
  /** The time waits for a clock that is behind it by no more than this, instead of going back. */
  standStillMsMax: 5_000,
  /** A jump that has lasted so long is a correction. */
  jumpLastsMsMin: 60_000,
  /** How often a node looks at its own clock, and at those of the others while its own is off. */
  lookPeriodMs: 1_000,
  comparePeriodMs: 10_000,
  /** So long a leader that has never compared its clock holds requests and timers back: two tries. */
  firstComparisonMsMax: 2_500,
} as const;

/** For copies of messages that pulling members gave back, when only members that receive are left. */
export const RETRY_HAND_OVER = {
  /** Copies that are settled together. */
  countMax: 64,
  /** Messages with the same id that are compared to find the original of a copy that does not name it. */
  sameIdMax: 64,
} as const;

export const RESET = {
  /** A time this recent means "now": mqadmin reads its own clock, and then looks for the brokers. */
  nowMsMax: 5_000,
  /** Retries that one entry skips. */
  batchCountMax: 256,
} as const;

/** Limits for messages that a pulling consumer failed to consume. */
export const SEND_BACK = {
  /** RocketMQ's: 10 s after the first attempt, then one level more with each. */
  firstDelayLevel: 3,
  /** Retries that clients request by default. */
  retriesMaxOfClients: 16,
  /** Copies with the same id that are looked at for one that was made before. */
  comparedMax: 32,
  /** A client repeats a request within this time: it waits 5 s for an answer, and 5 s more before it consumes again. */
  repeatMsMax: 60_000,
  /** Groups whose last reset the leader remembers. */
  resetsMax: 10_000,
} as const;

/** Filters that the leader holds ready. */
export const MATCHERS = {
  countMax: 64,
  /** Of so many messages at least one knows whether they match: all that came back, and a turn of new ones. */
  foundMax: 8_192,
  /** Of those that came back; the others wait until these are gone. */
  dueMax: 4_096,
} as const;

/** Messages that are read for a filter in SQL only; their number in a turn is `scannedUnitsMax`. */
export const SCAN = {
  /** Of one turn. */
  sizeBytesMax: 16 * MIB,
  /** Read at the same time. */
  batchMax: 32,
  batchBytesMax: MIB,
  /** Asked for before the first look at one, in all queues together. */
  lookAheadMin: 128,
  /** Then heartbeats and other calls have their turn. */
  busyMsMax: 5,
} as const;

export const AUTO_RENEW = {
  invisibleMs: 60_000,
  scanPeriodMs: 5_000,
  /**
   * Renewed when less is left. Not much sooner: a client gives up a poll after 23 s, and asks again a second later.
   * Not much later: what a client holds from a node that stops is renewed before that is gone (`LEAVE_LIMITS.heldMs`).
   */
  renewBelowMs: 36_000,
  /** A client that has not been heard of for this long is taken for dead. */
  clientSilenceMsMax: 30_000,
  /** A consumer that has held a message for this long is stuck. */
  totalMsMax: 3 * 60 * 60 * 1_000,
  /** After a client said goodbye: its answers that are still on their way may land. */
  releaseDelayMs: 1_000,
  /** Renewals of one proposal. */
  renewalsPerProposalMax: 512,
} as const;

/** What polls were given, in case that an answer is lost. */
export const LOST_ANSWERS = {
  /** Groups and topics; the others are looked up in the state again. */
  lanesMax: 1_024,
  /** Attempts of one of them that are remembered in any case, also when they have long been answered. */
  attemptsMin: 64,
  /** Rest of a message that its client could never read, before anybody gets it again. */
  pauseMs: 60_000,
} as const;

/** What the leader remembers of what groups ask for. */
export const SUBSCRIPTIONS = {
  /** Groups and topics. */
  watchesMax: 10_000,
  /** Different filters of one of them. */
  filtersMax: 32,
  /** A member that polls less often is compared with nobody. */
  silenceMsMax: 10 * 60 * 1_000,
  /** Longer than a long poll and the work after it; what a pause is longer does not count. */
  pollGapMsMax: 2 * 60 * 1_000,
  /** A member may be away so long, for a deployment and the way back, and finds its messages again. */
  absenceMsMax: 60 * 60 * 1_000,
  /** Of one group and topic the log is told once in this time. */
  tellPeriodMs: 60 * 60 * 1_000,
} as const;

export const RETENTION = {
  /** How long messages are kept, unless the operator says otherwise: RocketMQ's three days. */
  ageMsDefault: 72 * 60 * 60 * 1_000,
  /** A segment goes at most this much later than it might. */
  checkPeriodMs: 10_000,
  /** Topics whose expired messages are purged in one entry; bounds the time that applying it takes. */
  purgesPerEntryMax: 64,
  /** Held messages are carried forward for size only if they are at most this share of what goes: else it would never end. */
  carriedShareMax: 0.5,
  /** Held messages whose sizes are added up for that; more are estimated from these. */
  weighedHoldsMax: 4_096,
} as const;

/** Lite topics of one topic, and who subscribes to them. */
export const LITE_LIMITS = {
  /** RocketMQ's. */
  nameSizeBytesMax: 64,
  /** Each has a row on every replica, and one in memory for each group that has not consumed its messages. */
  topicsMax: 100_000,
  /** Limit for all consumers together, the same as in RocketMQ. */
  subscriptionsMax: 100_000,
  /** Limit for one consumer, the same as in RocketMQ. */
  subscriptionsPerClientMax: 2_000,
  /** The leader caches the subscriptions of at most this many consumers. */
  clientsKnownMax: 10_000,
  sweepPeriodMs: 60_000,
  /** How long messages wait that no consumer subscribes to, where no time is chosen: as long as RocketMQ keeps any. */
  unwantedMsMax: 72 * 60 * 60 * 1_000,
  /** A chosen time, as in RocketMQ. */
  expiryMsMin: 15 * 60 * 1_000,
  expiryMsMax: 30 * 24 * 60 * 60 * 1_000,
  /** Groups that go on behind a lite topic in one entry. */
  movesPerEntryMax: 256,
  /** Lite topics that one sweep looks at, and forgets when nobody uses them. */
  lookedAtPerSweepMax: 1_000,
  /** Numbers of lite topics left when a topic takes no new ones: those on their way still get one. */
  numbersLeftMin: 100_000,
} as const;

/** Messages that wait for their time, and what is known of them afterwards. */
export const HOLDS = {
  /** A recall whose answer was lost is asked again long before. */
  outcomeKnownMs: 10 * 60 * 1_000,
  /** Of one topic, delivered or written again in one entry. */
  batchCountMax: 1_024,
  batchSizeBytesMax: MIB,
  /** The wall clock may be set ahead: what is due then is late by so much. */
  sleepMsMax: 5_000,
  failurePauseMs: 100,
  /** Written again in one look at the retention: the log loses its beginning when all is done. */
  carriedSizeBytesMax: 64 * MIB,
} as const;

/** How a leader recognises what is sent again. What goes beyond is stored as a new message. */
export const RECENT_SENDS = {
  /** Messages whose id was sent again: the de-duplication window has a million. 28 bytes each, as they come. */
  indexedMax: 2 ** 20,
  /** Repeated ids that need no second look into the log. */
  loadedIdsMax: 65_536,
  /** Messages with one id that are indexed at once. */
  sameIdMax: 4_096,
  /** Bodies read for one id. */
  loadSizeBytesMax: 64 * MIB,
  /** Messages that look like the one in hand; hardly ever more than one. */
  comparedMax: 16,
  /** Clients whose short name is remembered. */
  sendersMax: 4_096,
} as const;

/** How the classic port tells a retry from a message that is sent again on purpose. */
export const CLASSIC_REPEATS = {
  /** Clients wait 3 s for an answer. */
  patienceMs: 2_700,
  /** An application may repeat a failed send once its route is new, which takes up to 30 s. */
  retryMs: 60_000,
  /** Libraries choose another queue for a retry. Go's tries each queue of a silent node for 3 s. */
  otherQueueRetryMs: 15_000,
  /** For a sign of life on a connection. The node that asks waits 1 s. */
  probeMs: 800,
  /** Receipts that a node remembers: the de-duplication window has a million. 32 bytes each, as they come. */
  toldMax: 2 ** 20,
  keptMs: 120_000,
  /** Receipts that a second send has asked for. */
  contestedMax: 65_536,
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

/** Dead letters that one sweep moves; the next one takes the rest. */
export const DEAD_LETTERS_PER_SWEEP_MAX = 256;
export const CLIENTS_MAX = 100_000;

/** Proposals of one lane: what fits in one entry of usual size. */
export const LANE_BATCH_BYTES_MAX = MIB;
/** Proposals of one queue on their way at once: the next is made while the last is being replicated. */
export const LANE_OPEN_MAX = 8;
/** Waiting in one lane while its proposal is on the way. */
export const LANE_WAITING_BYTES_MAX = 32 * MIB;

/** Sends that come together and go on as one call. */
export const JOINT_CALLS = {
  countMax: CONSUME_LIMITS.handlesPerAckMax,
  /** Bodies of one call; a larger one would hold up those behind it on a stream between nodes. */
  sizeBytesMax: 256 * KIB,
  /** A send with a larger body is not joined with others. */
  sendSizeBytesMax: 64 * KIB,
  /** What the deadlines of one call may differ by: the first of them holds for all. */
  deadlineMsMax: 50,
} as const;

export const GATEWAY_LIMITS = {
  /** Calls that wait for a leader. */
  waitingCallsMax: 4_096,
  /** Bodies of all calls in progress on this node. */
  heldBytesMax: 256 * MIB,
  /** Of a call that another process sends, whatever it asks for: the longest poll, with ample slack. */
  callMsMax: 120_000,
  /** After an answer that contradicts what we believe, before we ask again. */
  retryPauseMs: 50,
} as const;

/** Limits for what a node caches about the other broker groups. */
export const OTHER_GROUPS = {
  /** How often name servers are asked which groups there are. */
  lookPeriodMs: 10_000,
  /** A cached topic route of another group expires after this time. */
  routeAgeMsMax: 2_000,
  routeCallMs: 1_000,
  routesMax: 10_000,
  /** Time that a poll waits in one group before it tries the next. */
  pollMs: 500,
  /** Extra time for the answer to such a poll; then the next group is asked. */
  pollSlackMs: 2_000,
} as const;

/** Limits of one import request. */
export const IMPORT_LIMITS = {
  messagesMax: 1_024,
  queuesMax: 1_024,
  /** The name of a source broker is part of a database key. */
  sourceLengthMax: 256,
} as const;

/** Counting messages by topic and consumer group. */
export const TRAFFIC = {
  /** Topics; and as many pairs of a consumer group with a topic. */
  countedMax: 20_000,
  /** Those together, for the last day. A busy one takes about 2 KiB. */
  flowsMax: 40_000,
  /** Of the messages a second. */
  memoryMs: 60_000,
} as const;

/** Looking at the lag of all consumer groups. */
export const LAG_WATCH = {
  /** Work without a pause: messages wait so long. */
  sliceMsMax: 4,
  /** Of the time of a processor. */
  workShareMax: 0.02,
  /** Answers within this time are the same. */
  ageMsMin: 500,
  /** Callers do not wait for a scan if the last one took longer. */
  awaitedWorkMsMax: 200,
  samplePeriodMs: 15_000,
  /** One hour. */
  samplesMax: 240,
  /** Those that are behind the most. */
  sampledGroupsMax: 500,
  namedTopicsMax: 3,
} as const;

/** Bounds of expanding compressed bodies. */
export const EXPANDING = {
  /** Several official gRPC clients read no message above 4 MiB, with its envelope. A larger body goes out as gzip. */
  grpcBodySizeBytesMax: 4 * MIB - 64 * KIB,
  /** Then an answer goes out with the bodies that are ready, and others have their turn. */
  answerMsMax: 100,
  /** A body that is not expanded after so much processor time cannot be: the largest good one needs a fifth. */
  bodyCpuMsMax: 1_000,
  /** Compressed bodies that wait for the thread. */
  waitingSizeBytesMax: 128 * MIB,
} as const;

/** RocketMQ's `messageDelayLevel`; level 1 is the first. */
export const DELAY_LEVELS_MS: readonly number[] = [
  ...[1, 5, 10, 30].map((seconds) => seconds * 1_000),
  ...[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30, 60, 120].map((minutes) => minutes * 60_000),
];

export const USER_LIMITS = {
  /** Every node keeps all users in memory. */
  userCountMax: 10_000,
  /** An uncached decision reads all rules of the user. */
  rulesPerUserMax: 1_000,
  sourcesPerRuleMax: 16,
  /** RocketMQ's tools and examples use secrets of eight characters. */
  secretLengthMin: 8,
  secretLengthMax: 256,
  userLengthMax: 64,
  /** Old secrets that are valid at the same time. A wrong signature is tried against each. */
  oldSecretsPerUserMax: 4,
} as const;
