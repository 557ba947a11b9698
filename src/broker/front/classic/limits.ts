/** Bounds and times of the port for RocketMQ 4 clients. */
import type { Bound } from '../../../base/shares.ts';
import { MIB } from '../../../base/sizes.ts';

export const CLASSIC_SHARES = {
  connections: { what: 'connections', userMax: 10_000 },
  /** Pairs of client and consumer or producer group. The leader is sent them all, in one frame of up to 32 MiB. */
  memberships: { what: 'memberships of groups', userMax: 100_000 },
  /** Estimated memory: about 60 subscriptions for each of 10,000 clients. */
  heartbeats: { what: 'bytes of heartbeats', userMax: 512 * MIB },
  /** Pairs of connection and queue, for each of which the node keeps a few notes. */
  queues: { what: 'pulled queues', userMax: 1_000_000 },
} as const satisfies Record<string, Bound>;

/** Notices that the members of a consumer group have changed. One takes up to 50 µs, with its write. */
export const MEMBER_NOTICES = { perTurnMax: 256, pauseMs: 5 } as const;

export const REMOTING_LIMITS = {
  /** A membership counts once for each such number of bytes in its client id and group. */
  membershipSizeBytes: 128,
  /** Objects, lists and commas in a JSON body. A frame full of ordinary subscriptions has about as many. */
  jsonMarksMax: 1_000_000,
  /** Topics of one lock request that the leader is asked about together. */
  lockTopicsAtOnce: 64,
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
  /** A query waits so long for the store host of a fixed topic's home. */
  homeHostMs: 500,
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
  /** A pull that may wait, and that no leader serves, is not answered sooner. */
  failedPullMsMin: 500,
  /** Minimum time between saves of a consumer offset that arrives with pulls. */
  commitPeriodMs: 1_000,
  /** Queues per connection for which the last save is remembered. */
  commitsRememberedMax: 10_000,
  /** Hosts, consumer groups and topics whose closed subscriptions are remembered. Other members wait for their heartbeat. */
  closedCountMax: 4_096,
  /** Closed subscriptions that are remembered for each of those. */
  closedPerHostMax: 8,
  /** Characters of the names, and of the filter, of a closed subscription. */
  closedLengthMax: 1_024,
  reportPeriodMs: 5_000,
  /** The same while members have different filters, and so may have to take over each other's queues. */
  mixedReportPeriodMs: 1_000,
  /** A member report is followed by a pause of 1 ms per this many clients or memberships. */
  clientsPerPauseMs: 100,
  membershipsPerPauseMs: 300,
  /** Time for a new client to send its first heartbeats to all nodes. */
  newcomerPauseMs: 5_000,
  groupsPerClientMax: 256,
  subscriptionsPerGroupMax: 1_024,
  closeGraceMs: 1_000,
  closePauseMs: 20,
} as const;
