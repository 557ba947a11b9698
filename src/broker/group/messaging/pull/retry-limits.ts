/** Bounds of the work on retries that no member pulls. */
export const UNREAD_RETRIES = {
  /** Time between two checks of a retry topic with a backlog. */
  checkPeriodMs: 10_000,
  /** Timeout of one call to another broker group. */
  callMs: 3_000,
  /** Timeout for finding the broker group that must store a consumer's copy. The client allows 3 s for all attempts. */
  sourceCallMs: 1_000,
  /** How long members may pull other topics and ignore the retry topic. A stopped member counts as pulling for a minute. */
  ignoredMsMax: 80_000,
  /** Copies that are read to count the retries of one topic. */
  countedMax: 1_024,
} as const;

/** For copies that are addressed to another consumer group (foreign-copies.ts). */
export const FOREIGN_COPIES = {
  checkPeriodMs: 15_000,
  /** Copies that one entry passes. */
  batchCountMax: 1_024,
  /** Queues whose last move the leader remembers. In others, a member's save may undo it until the next check. */
  rememberedMax: 10_000,
} as const;
