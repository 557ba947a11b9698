/** Bounds of access control, each with its reason. */
export const ACCESS_LIMITS = {
  /** Operators whose last request is remembered, and the longest pause between two polls of one command. */
  pollersMax: 64,
  pollPauseMsMax: 20_000,
  /** Most recent pairs of user and address kept. */
  oldSecretUsesMax: 1_000,
  /** Cached decisions per user, one for each topic or consumer group in use. */
  verdictsPerUserMax: 1_000,
  /** Most recent distinct refusals kept. */
  refusalsKeptMax: 1_000,
  /** A repeated refusal is logged again after this time. */
  refusalLogPeriodMs: 60_000,
  /** Refusals logged per period, so that guessing names cannot fill the disk. */
  refusalsLoggedMax: 100,
  /** Length of each field of an audit record: callers choose these texts, and must not fill the disk with them. */
  auditTextLengthMax: 2_000,
  /** Covers a typo, including the retries of a client. Further failures of the connection are queued. */
  promptRefusalsPerConnection: 10,
  /** Time between two answers from the queue of failures: 40 a second. */
  refusalSpacingMs: 25,
  /** The longest wait in that queue. */
  refusalDelayMsMax: 30_000,
  /** This exceeds `refusalDelayMsMax`, so that waiting does not reset a connection's count. */
  failuresRememberedMs: 60_000,
  failingConnectionsMax: 10_000,
  /** First failures of connections beyond this rate are answered late too. */
  promptRefusalsPerSecond: 100,
  /** Up to a second is added; the sum stays below the 3 s after which clients give up. */
  refusalDelayMsMin: 500,
  /** Each delayed refusal holds its request in memory. Further ones are answered at once. */
  delayedRefusalsBytesMax: 64 * 2 ** 20,
  /** Bytes charged for the stream, promises and timer of each delayed refusal. */
  delayedRefusalOverheadBytes: 4_096,
  /** A removed broker's address is trusted for this long. */
  brokerAddressAgeMsMax: 10_000,
  /** Unknown callers cannot cause name-server and DNS lookups more often than this. */
  brokerLookupPauseMs: 200,
  /** After this, a request is authorized by the addresses known so far. */
  brokerLookupMsMax: 500,
  /** Unknown callers cannot cause lookups at the identity provider more often than this. */
  providerLookupPauseMs: 1_000,
} as const;
