/** Bounds of retention. */

export const RETENTION = {
  /** A segment is deleted at most this long after it has expired. */
  checkPeriodMs: 10_000,
  /** Queues that lose messages in one entry. Each reads and rewrites a page of the database that may not be cached. */
  queuesPerEntryMax: 32,
  /** The pause after such an entry, so that one database commit covers at most 25 of them. */
  entryPauseMs: 20,
  /** Queues, topics and consumer groups that the leader looks at in one turn of the event loop. */
  stepsPerTurnMax: 64,
  /**
   * Retention copies owed messages forward, and by size held ones, only if they are at most this share of the deleted
   * bytes; otherwise it would never end.
   */
  carriedShareMax: 0.5,
  /** Owed messages that are carried at a time. Each is a row in memory and in every snapshot. */
  carriedCountMax: 32_768,
  /** Their size. They are written again once in each retention time. */
  carriedSizeBytesMax: 256 * 1_024 * 1_024,
  /** Dead letters and their replays that one entry passes when it thins a queue. */
  thinnedRowsMax: 1_024,
  /** After a search has found the remainder too large, the next search waits this multiple of the time that it took. */
  searchPauseFactor: 9,
  /** A broadcasting member that still pulls this long after it got a message has finished that, and saved its offset. */
  broadcastSettleMs: 5 * 60_000,
  /** Offsets of broadcasting members in one entry. */
  broadcastOffsetsPerEntryMax: 512,
  /** Held messages whose sizes are summed to find that share; the rest is estimated from them. */
  weighedHoldsMax: 4_096,
  /** Unconsumed messages are reported this long before they expire: an operator who looks once a day sees them. */
  warningMs: 24 * 60 * 60 * 1_000,
  /** While its group has consumers, a message is not reported before it has waited this share of its lifetime. */
  usualWaitShare: 0.1,
  /** A large backlog is reported when it has waited this share of the retention time: by default two days before it holds the log. */
  loomingShare: 1 / 3,
  /** A backlog of this age may be in a topic that the group's members have dropped. A deployment is over by then. */
  droppedMsMin: 60 * 60 * 1_000,
  /** Consumer groups whose members one outlook asks about. Each takes a call to every node. */
  askedGroupsMax: 16,
  /** Longer than the usual time between two scrapes of the metrics, so that they never wait for a long scan. */
  outlookOutdatedMsMax: 120_000,
  /**
   * Topics and consumer group queues that the outlook reads at once, so that the first refusal of a full disk can
   * name who holds the space.
   */
  outlookFirstStepCount: 256,
} as const;
