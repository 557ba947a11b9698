/** Limits of names, topics, consumer groups and users. */
import { QUEUE_COUNT_MAX } from '../../../protocol/new-topic.ts';

export const NAME_LIMITS = {
  topicLengthMax: 127,
  /** Leaves room for `%DLQ%` within the length of a topic. */
  groupLengthMax: 120,
  clientIdLengthMax: 256,
} as const;

export const METADATA_LIMITS = {
  queueCountMax: QUEUE_COUNT_MAX,
  /** Priorities per topic. Each priority has its own queue, and each poll looks at all queues. */
  prioritiesMax: 64,
  maxAttemptsMax: 1000,
  /** Messages sampled to estimate the size of a topic. */
  sizeSamplesMax: 256,
  /** Longest uninterrupted work on a list; messages wait meanwhile. */
  sliceMsMax: 4,
} as const;

/** The number of topics and of consumer groups. The settings `topics-max` and `consumer-groups-max` limit it. */
export const CAPACITY = {
  /** Dead-letter topics may exceed the setting by this many: without one, a failed message blocks its message group. */
  deadLetterTopicsMax: 5_000,
  /** From this share of a limit on, `check` warns. */
  warningShare: 0.8,
  /** Minimum time between two log lines about one limit. */
  tellPeriodMs: 60_000,
} as const;

/** Tracking the use of automatically created consumer groups. */
export const GROUP_USE = {
  /** A group in use writes one record in this time, even if it gets no message. */
  markPeriodMs: 24 * 60 * 60 * 1_000,
  /** A new leader deletes no group for this long: after an outage, clients need up to a minute to come back. */
  leadingMsMin: 2 * 60 * 1_000,
} as const;

export const DEFAULT_QUEUE_COUNT = 4;
/** 16 retries. */
export const DEFAULT_MAX_ATTEMPTS = 17;

/** Limits of the lite topics of one topic, and of their subscriptions. */
export const LITE_LIMITS = {
  /** RocketMQ's value. */
  nameSizeBytesMax: 64,
  /** Each lite topic has a row on every replica, and one in memory for each group that has not consumed its messages. */
  topicsMax: 100_000,
  /** Limit for one consumer, the same as in RocketMQ. */
  subscriptionsPerClientMax: 2_000,
  /** The leader caches the subscriptions of at most this many consumers. */
  clientsKnownMax: 10_000,
  sweepPeriodMs: 60_000,
  /** Default retention of messages without a subscriber: RocketMQ's retention time. */
  unwantedMsMax: 72 * 60 * 60 * 1_000,
  /** Bounds of a configured expiry, as in RocketMQ. */
  expiryMsMin: 15 * 60 * 1_000,
  expiryMsMax: 30 * 24 * 60 * 60 * 1_000,
  /** Consumer offsets moved past a lite topic per log entry. */
  movesPerEntryMax: 256,
  /** Lite topics that one sweep checks, and removes if unused. */
  lookedAtPerSweepMax: 1_000,
  /** New lite topics are refused when only this many numbers are left, so that those in progress still get one. */
  numbersLeftMin: 100_000,
} as const;

export const USER_LIMITS = {
  /** Every node keeps all users in memory. */
  userCountMax: 10_000,
  /** Users whose secrets one entry encrypts again. */
  usersPerResealMax: 100,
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
