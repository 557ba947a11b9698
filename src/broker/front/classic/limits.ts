/** Bounds and times of the port for RocketMQ 4 clients. */
export const REMOTING_LIMITS = {
  connectionCountMax: 10_000,
  /** Time for a connection over the limit to send a request and receive its refusal. */
  refusedMs: 5_000,
  /** The Go client waits 3 s for the members of its group. */
  goMembersWaitMs: 4_000,
  membersRetryMs: 250,
  /** Minimum time between two log lines about refused connections, or dropped requests of one kind. */
  tellPeriodMs: 60_000,
  /** Characters of a refusal in the log. It may quote what a client sent. */
  loggedLengthMax: 500,
  /** Per connection, including long polls. At this limit the server stops reading from it. */
  openCallsMax: 4_096,
  /** RocketMQ's value. Clients send a heartbeat every 30 s. */
  silenceMsMax: 120_000,
  /** Clients wait 3 s for a send, and try again elsewhere within the same time. */
  sendMs: 2_700,
  /** Clients wait 3 s for most answers. */
  callMs: 2_700,
  /** No client waits for the end of a transaction, so it can outlast an election or a move. */
  decisionMs: 20_000,
  /** Timeout for a list of all topics or all consumer groups. Tools choose how long they wait for those. */
  listMs: 10_000,
  /** Clients wait 1 s for a lock. */
  lockMs: 900,
  /** How long a consumer may take to answer a relayed request; RocketMQ's value. */
  relayMs: 10_000,
  /** Base64 characters in one batch of acknowledgements. */
  ackBitmapsLengthMax: 8_192,
  /** Topics, groups or access rules in one request. */
  listLengthMax: 1_000,
  /** The properties of one `updateBrokerConfig`. Seven keys can be set. */
  configSizeBytesMax: 4_096,
  /** Consumer groups whose offsets are read together, so that they share a round of heartbeats. */
  groupsAskedAtOnce: 32,
  queuesPerLockMax: 4_096,
  /** RocketMQ's value: other messages may have the same id. */
  idQueryCountMax: 32,
  /** Clients wait 30 s for a pull. */
  pullWaitMsMax: 20_000,
  /** Pause between checks for a client that only waits to be notified of messages. */
  notificationPauseMs: 500,
  /** Time added to the wait of a pull; long enough for an election. */
  pullSlackMs: 5_000,
  /** Minimum time between saves of a consumer offset that arrives with pulls. */
  commitPeriodMs: 1_000,
  /** Queues per connection for which the last save is remembered. */
  commitsRememberedMax: 10_000,
  reportPeriodMs: 5_000,
  /** A member report is followed by a pause of 1 ms per this many clients. */
  clientsPerPauseMs: 100,
  /** Time for a new client to send its first heartbeats to all nodes. */
  newcomerPauseMs: 5_000,
  groupsPerClientMax: 256,
  subscriptionsPerGroupMax: 1_024,
  closeGraceMs: 1_000,
  closePauseMs: 20,
} as const;
