/** Bounds and times of the client for applications. */
import { KIB, MIB } from '../../base/sizes.ts';

export const CALLS = {
  /** After this time without an answer, the next node is tried. */
  attemptMsMax: 3_000,
  /** With less time left no retry begins, because its timeout would only add doubt. */
  attemptMsMin: 50,
  /** The pause after all nodes have failed once. */
  roundPauseMs: 200,
  /** The pause after a refusal as busy. It doubles. */
  busyPauseMsMin: 10,
  busyPauseMsMax: 1_000,
  /** Official clients refresh their routes at the same age. */
  routeAgeMsMax: 30_000,
  /** A failure has the route fetched again, unless it is younger. */
  routeAgeMsMin: 200,
  /** Nodes that are remembered beside the seeds, to be asked for routes. */
  metCountMax: 16,
  /** How often a node that gave no answer is probed, while calls would go there. */
  probePeriodMs: 1_000,
  /** Brokers forget silent clients. */
  heartbeatPeriodMs: 10_000,
  /** Exceeds the largest body size that a broker can be set to. The default of gRPC is 4 MiB. */
  answerSizeBytesMax: 16 * MIB,
  /** What a node may send ahead. With the 64 KiB of HTTP/2, a large poll would take many round trips. */
  windowBytes: 4 * MIB,
} as const;

export const SENDS = {
  /** One request. With several on their way, client, broker and disk work at the same time. */
  requestCountMax: 128,
  requestBytesMax: 256 * KIB,
  /** How long after a request further sends wait for its answer. A slow or distant node delays them no more. */
  gatherMsMax: 5,
  /** What a topic has on its way. Further sends wait in the client. */
  openCountMax: 2_048,
  openBytesMax: 4 * MIB,
  /** What a send counts besides its encoded message. */
  overheadBytes: KIB,
  /** The unfinished sends of all topics. Above the first, `ready` waits; above the second, a send is refused. */
  readyBytesMax: 16 * MIB,
  heldBytesMax: 512 * MIB,
} as const;

export const POLLS = {
  /** The default of `receive`, and RocketMQ's maximum. */
  count: 32,
  waitMs: 5_000,
  invisibleMs: 60_000,
  /** Open polls of a consumer in one broker group. Two keep one waiting while the other is answered. */
  openMin: 2,
  openMax: 8,
  /** A consumer polls ahead for as many messages as it has finished within this time. */
  aheadMs: 100,
  aheadCountMax: 512,
  aheadBytesMax: 32 * MIB,
  /** A consumer stops polling while this many of its decisions have no answer. */
  unsettledCountMax: 4_096,
  acksPerRequestMax: 1_024,
  /** The pause after a poll that no node has served. */
  pauseMs: 1_000,
} as const;

export const CONSUMERS = {
  concurrency: 16,
  batchSize: 32,
  /** How often a consumer looks at its messages and its route. A message that has waited so long for a handler goes back. */
  reviewPeriodMs: 5_000,
  /** How often the invisibility of a message in process is renewed. */
  renewMs: 20_000,
  /** Official clients repeat their lite subscriptions as often. */
  liteSyncPeriodMs: 30_000,
  /** RocketMQ's retry delays, by attempt, for a consumer group without a backoff. The last one applies to all later attempts. */
  retryMs: [
    10_000,
    30_000,
    ...[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 20, 30, 60, 120].map((minutes) => minutes * 60_000),
  ],
  /** A dead letter keeps less of it. */
  errorLengthMax: 1_000,
} as const;
