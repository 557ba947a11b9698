/** Bounds and times of the RocketMQ 5 endpoint; docs/internals/grpc.md describes their effect on clients. HTTP/2 has its own in rpc/http2/. */
import type { Bound } from '../../../base/shares.ts';
import { KIB, MIB } from '../../../base/sizes.ts';

export const LONG_POLL_MS_MAX = 20_000;
/** A poll is answered this long before the client gives up on it. */
export const POLL_ANSWER_MARGIN_MS = 300;
/** Time for the round trip to the leader, on top of the wait for a message. */
export const POLL_SLACK_MS = 2_000;
/** What clients assume where their settings name no request timeout. */
export const REQUEST_TIMEOUT_MS_DEFAULT = 3_000;

/** A unary call is answered this long before its deadline, with a status instead of a broken call. */
export const ANSWER_MARGIN_MS = 400;
/** Budget of calls that name no deadline. */
export const WORK_MS_DEFAULT = 2_000;
/** Longest a call may wait for a leader, whatever its deadline. */
export const WORK_MS_MAX = 30_000;

export const PRODUCER_ATTEMPTS = 3;
/** The Node client may miss the first settings when it starts with several topics, so they are sent twice. */
export const SETTINGS_REPEAT_MS = 1_000;

/** A client counts as gone this long after its last stream closed: clients re-create streams quickly. */
export const CLIENT_GONE_GRACE_MS = 2_500;
/** RocketMQ's expiry of silent clients. */
export const CLIENT_SILENCE_MS_MAX = 120_000;
export const CLIENT_SWEEP_MS = 10_000;
/** Clients whose activity a node tracks only to list or count them. */
export const LISTED_CLIENTS_MAX = 50_000;
export const CLIENT_SHARES = {
  /** Clients with a stream are bounded by the transport's limit on streams. */
  streamless: { what: 'client ids without a Telemetry stream', userMax: 50_000 },
  /** Estimated memory: about 60 topics for each of 50,000 clients. A connection carries up to 10,000. */
  settings: { what: 'bytes of client settings', connectionMax: 256 * MIB, userMax: 512 * MIB },
  /** Pairs of client and topic. A further producer is still asked about a topic that it has announced. */
  proofs: { what: 'transactional topics', userMax: 1_000_000 },
  /** In answers that are not wholly settled. An official push consumer holds up to 1,024 from all nodes together. */
  deliveries: { what: 'messages held by push consumers', userMax: 2_000_000 },
  /** Enough for one about each client that the user can register. */
  notices: { what: 'bytes of notices to the leader', userMax: 64 * MIB },
} as const satisfies Record<string, Bound>;
export const CLIENT_STREAMS = {
  /** Streams with one client id. Threads and replicas may share an id. */
  countMax: 1_024,
  /** No single client has this many, and only fewer are visited for each heartbeat or new stream. */
  manyCount: 16,
  /** Many streams learn of a heartbeat at most this often. */
  heartbeatPeriodMs: 1_000,
} as const;
/** Bounds of the interval between two reports to the leader about a client with an open stream. */
export const CLIENT_REPORT_INTERVAL_MS_MIN = 1_000;
export const CLIENT_REPORT_INTERVAL_MS_MAX = 10_000;

export const BACKGROUND_CALLS = {
  runningMax: 16,
  timeoutMs: 5_000,
  /** The bytes charged for a queued call, in addition to its subject. */
  sizeBytes: 200,
  /** A leader answers its own calls without yielding to the event loop, so a pause follows this many in a row. */
  inRowMax: 64,
  pauseMs: 5,
} as const;

export const LEAVE_LIMITS = {
  /** Clients refresh their routes every 30 s; plus a margin. */
  routesMs: 35_000,
  /** A client that is silent for this long is not polling or sending continuously. */
  quietMs: 3_000,
  /** Sends that had chosen this node before their producer was turned away still retry here. */
  retriesMs: 500,
  /** Time to acknowledge a delivered message; after that another node redelivers it. */
  heldMs: 30_000,
  /** Polls on a leaving node are short, so that a client without this node in its route leaves soon. */
  pollMs: 2_000,
  /** The longest wait for clients to leave. Those that remain are counted, and the operator decides. */
  leaveMsMax: 60_000,
  /** The Node.js producers that a node names for the plan of a removal. */
  namedCountMax: 20,
  /** Active clients tracked; beyond this, the oldest is evicted. */
  activeClientCountMax: LISTED_CLIENTS_MAX,
} as const;

/** Bounds for remembering the polls of push consumers whose outcome is unknown. */
export const FAILED_POLLS = {
  /** Combinations of client, consumer group and topic. */
  lanesMax: 4_096,
  /** One attempt for each poll that the client keeps open at a node. */
  attemptsPerLaneMax: 32,
  /** Total length of the client id, consumer group, topic and attempt id. The leader refuses longer ones. */
  nameLengthMax: 2_048,
} as const;

/** The polls of a simple consumer with several topics. */
export const TOPIC_ROTATION = {
  /** How long it waits at all its other topics together. */
  roundMs: 1_000,
  waitMsMin: 100,
  /** A client may poll one topic at a node once for each queue, before it brings the others there. */
  savedRoundsMax: 16,
  clientsMax: LISTED_CLIENTS_MAX,
} as const;

/** How long a stop waits for calls in progress before it cuts them. */
export const CLOSE_GRACE_MS = 3_000;

/** Where TLS is required, a plain-text connection stays open this long, so that its first call gets an explanation. */
export const PLAIN_TEXT_MS_MAX = 10_000;
/** A closed connection is logged at most this often for each reason: any stranger can cause one. */
export const CLOSURE_WARNING_PERIOD_MS = 60_000;

export const LARGE_REQUESTS = {
  /** A request up to this size is part of a call's ordinary cost. */
  freeBytes: 2 * KIB,
  /** Tags, lengths and small numbers. A full batch with 128 properties in each message has about 830,000. */
  varintsMax: 1_000_000,
  /** Estimated memory of the requests that are being served. */
  sendsBytesMax: 256 * MIB,
  othersBytesMax: 128 * MIB,
} as const;

/** A connection's signature is checked again after this time, so that the last use of an old secret stays on record. */
export const GRANT_MS_MAX = 1_000;
