/** Bounds and times of the port for RocketMQ 4 clients. */
export const REMOTING_LIMITS = {
  connectionCountMax: 10_000,
  /** A client beyond them has so long to ask something, and to hear why it is not served. */
  refusedMs: 5_000,
  /** The Go client waits 3 s for the members of its group. */
  goMembersWaitMs: 4_000,
  membersRetryMs: 250,
  /** Between two lines in the log about that. */
  tellPeriodMs: 60_000,
  /** Per connection, including long polls. At this limit the server stops reading from it. */
  openCallsMax: 4_096,
  /** RocketMQ's. Clients say something every 30 s. */
  silenceMsMax: 120_000,
  /** Clients wait 3 s for a send, and try again elsewhere within the same time. */
  sendMs: 2_700,
  /** Clients wait 3 s for most answers. */
  callMs: 2_700,
  /** Clients wait 1 s for a lock. */
  lockMs: 900,
  /** RocketMQ's: how long a consumer may take to answer a relayed request. */
  relayMs: 10_000,
  /** Topics or groups in one request. */
  listLengthMax: 1_000,
  queuesPerLockMax: 4_096,
  /** RocketMQ's: other messages may have the same id. */
  idQueryCountMax: 32,
  /** Clients wait 30 s for a pull. */
  pullWaitMsMax: 20_000,
  /** Between two looks for a client that waits for messages and does not take them. */
  notificationPauseMs: 500,
  /** For the answer to a pull, beside its waiting time: an election fits in. */
  pullSlackMs: 5_000,
  /** What a pull says of its group's offset is passed on at most so often. */
  commitPeriodMs: 1_000,
  /** Queues of a connection of which that is remembered. */
  commitsRememberedMax: 10_000,
  reportPeriodMs: 5_000,
  /** For so many clients a report of members is followed by a pause of 1 ms. */
  clientsPerPauseMs: 100,
  /** For the first heartbeats of a client to all nodes. */
  newcomerPauseMs: 5_000,
  groupsPerClientMax: 256,
  subscriptionsPerGroupMax: 1_024,
  closeGraceMs: 1_000,
  closePauseMs: 20,
} as const;
