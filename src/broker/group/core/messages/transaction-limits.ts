/** Settings and bounds for asking producers about undecided transactions. */

export interface TransactionSettings {
  /** Time from the send to the first check, unless the message sets its own. */
  readonly firstCheckMs: number;
  readonly checkIntervalMs: number;
  /** After this many checks the transaction is parked for an operator. */
  readonly checksMax: number;
}

export const TRANSACTIONS = {
  /** How often the leader scans for transactions that are due for a check. */
  scanPeriodMs: 1_000,
  /** Pause before the leader returns to transactions that had no live producer. Such attempts are not counted. */
  noProducerPauseMs: 5_000,
  /** Checks per topic in one scan. */
  checksPerScanMax: 256,
  /** Transactions without a producer per topic in one scan. Each costs a read, but no log entry. */
  passedPerScanMax: 4_096,
  /** A step of a scan takes no further topic when it has this many transactions and topics. */
  readPerStepMax: 2_048,
  /** Concurrent checks; each keeps its message in memory. */
  checksOpenMax: 16,
  /** Transactions in one answer to an operator. */
  listedMax: 1_000,
  listedDefault: 100,
} as const;
