/** Bounds of quotas. */
export const QUOTA_LIMITS = {
  /** Unused allowance accumulates for this long. */
  burstMs: 1_000,
  /** A send that repeats a stored message id is still looked at while the debt is at most this long. */
  repeatDebtMsMax: 1_000,
  /** Push consumers poll again 20 ms after a refusal, so a poll without a connection slot is refused after a pause. */
  refusalPauseMs: 1_000,
  /** A throttled poll notices a raised limit or a lost leadership within this time. */
  recheckMs: 250,
  /** All are in memory on every node, and in one answer to `quota list`. */
  countMax: 20_000,
  perRequestMax: 1_000,
  /** Defaults give every name its own meters. Beyond this count the oldest starts afresh. */
  metersMax: 200_000,
} as const;
