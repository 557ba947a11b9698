/** When the producer of an undecided transaction is asked how it ended. */

export interface TransactionSettings {
  /** So long after the send for the first time, unless the message says otherwise. */
  readonly firstCheckMs: number;
  readonly checkIntervalMs: number;
  /** Then nobody is asked any more, and an operator decides. */
  readonly checksMax: number;
}

/** RocketMQ's transactionTimeOut, transactionCheckInterval and transactionCheckMax. */
export const TRANSACTION_SETTINGS: TransactionSettings = {
  firstCheckMs: 6_000,
  checkIntervalMs: 30_000,
  checksMax: 15,
};

export const TRANSACTIONS = {
  /** How often the leader looks for undecided ones whose time has come. */
  scanPeriodMs: 1_000,
  /** Without a live producer nobody is asked and nothing is counted; then the leader looks again. */
  noProducerPauseMs: 5_000,
  /** Of one topic, in one look. */
  checksPerScanMax: 256,
  /** Of one topic, in one look: those without a producer cost a read, and no entry. */
  passedPerScanMax: 4_096,
  /** On their way to producers at the same time: each holds its message. */
  checksOpenMax: 16,
  /** RocketMQ's longest time until the first check. */
  firstCheckMsMax: 60 * 60 * 1_000,
  /** In one answer to an operator. */
  listedMax: 1_000,
  listedDefault: 100,
} as const;
