/** Bounds of message lookups and statistics. */

import { MIB } from '../../../base/sizes.ts';

/** Messages that are looked up by their key. */
export const FOUND = {
  /** How often a search follows a held message: it can be carried forward, and then released. */
  roundsMax: 3,
  /** Timeout for asking the broker group to which a held message may have been passed on. */
  ownerMs: 2_000,
  countMax: 64,
  sizeBytesMax: 4 * MIB,
  /** Time in which a tool sends the same query to all nodes: connecting to a dead one takes 3 s. */
  sameQuestionMs: 5_000,
  sameQuestionsMax: 1_024,
} as const;

/** Counting messages by topic and consumer group. */
export const TRAFFIC = {
  /** Topics that are counted; the same limit applies to pairs of consumer group and topic. */
  countedMax: 20_000,
  /** Flows of both kinds together, kept for a day. A busy flow takes about 2 KiB. */
  flowsMax: 40_000,
  /** Time constant of the moving averages. */
  memoryMs: 60_000,
} as const;

/** Bounds for computing the lag of all consumer groups. */
export const LAG_WATCH = {
  /** Longest uninterrupted work; messages wait meanwhile. */
  sliceMsMax: 4,
  /** Share of one CPU. */
  workShareMax: 0.02,
  /** A result is reused for at least this long. */
  ageMsMin: 500,
  /** Callers do not wait for a scan if the last one took longer than this. */
  awaitedWorkMsMax: 200,
  samplePeriodMs: 15_000,
  /** One hour. */
  samplesMax: 240,
  /** For each figure, a sample keeps the topics and the consumer groups with the largest values. */
  sampledNamesMax: 500,
  /** A sample has no lag if the last scan is older than this. */
  sampledAgeMsMax: 60_000,
  namedTopicsMax: 3,
} as const;

/** Bounds for the list of connected clients. */
export const CLIENT_LIST = {
  perNodeMax: 1_000,
  perBrokerGroupMax: 3_000,
  /** Topics named for one client. */
  topicsMax: 3,
  /** The same for RocketMQ's tools, which list a gRPC producer under each of its topics. */
  topicsForToolsMax: 32,
  /** Tools wait 5 s for the whole answer. */
  otherGroupMs: 1_000,
  textLengthMax: 255,
} as const;

/** Limits of a search through a topic's messages. */
export const SEARCH_LIMITS = {
  /** A step ends when it reaches any of these three limits. */
  readCountMax: 20_000,
  readBytesMax: 32 * MIB,
  stepMsMax: 1_000,
  /** A key with more messages than this is searched for in the queues. */
  keyPlacesMax: 2_000,
  /** Maximum messages in one read from the log. */
  batchCountMax: 64,
  batchBytesMax: MIB / 2,
} as const;
