/** Bounds and times of the name server. */
import type { Bound } from '../base/shares.ts';
import { KIB, MIB } from '../base/sizes.ts';
import { CAPACITY_MAX } from '../protocol/capacity.ts';

/** RocketMQ's broker channel expiry: four missed registrations. */
export const SILENCE_MS_MAX = 120_000;
/** A follower that is silent for longer has missed a registration, and is not preferred for its zone. */
export const PUNCTUAL_SILENCE_MS_MAX = 33_000;
export const SCAN_INTERVAL_MS = 5_000;
/** After a start, every running broker has registered within this time: two intervals and a margin. */
export const SETTLING_MS = 70_000;

/** A broker registers within 2 s of a start. One that misses the start registers at its next interval. */
export const REGISTERED_WITHIN_MS = 33_000;
/** For this long after its start, a name server that is not ready lets classic requests wait for the brokers. */
export const WARM_UP_MS = 5_000;
/** Classic clients give up after 3 s. */
export const WARM_UP_WAIT_MS = 2_000;
export const WARM_UP_POLL_MS = 50;
/** A refused classic client is disconnected after this pause in its lookups, or after DISMISS_MS_MAX if it never pauses. */
export const DISMISS_PAUSE_MS = 200;
export const DISMISS_MS_MAX = 2_000;
/** Timeout for the first bytes of a connection. */
export const PROBE_SILENCE_MS_MAX = 10_000;

/** Registrations kept. A fleet has tens of groups of three, so more means a faulty client. */
export const NODE_COUNT_MAX = 10_000;
/** Maximum topics in one registration or request: the highest broker limit, plus room for dead-letter topics. */
export const TOPIC_COUNT_MAX = CAPACITY_MAX + 20_000;
/** Fits a registration with TOPIC_COUNT_MAX topics, each with the longest name, its queue count and its permission. */
export const REQUEST_SIZE_BYTES_MAX = 16 * MIB;
/** Keepalive pings. A silent connection is closed after the period plus the timeout. */
export const KEEPALIVE_TIME_MS = 5_000;
export const KEEPALIVE_TIMEOUT_MS = 3_000;
/** A connection that is silent for this long is closed. RocketMQ 4 clients ask every 30 s. */
export const CLASSIC_SILENCE_MS_MAX = 120_000;
/** Unanswered requests on one classic connection. */
export const CLASSIC_OPEN_MAX = 1_024;
/** Classic requests have the bounds of a broker's classic port. */
export const NAME_SERVER_SHARES = {
  /** Every classic client of a cluster has one, and a load balancer may carry them all. */
  connections: { what: 'connections', userMax: 100_000 },
  /** Brokers and commands. */
  grpcConnections: { what: 'gRPC connections', userMax: 2 * NODE_COUNT_MAX },
  calls: { what: 'open calls', userMax: NODE_COUNT_MAX },
  answers: { what: 'bytes of unread answers', userMax: 256 * MIB },
  /** NODE_COUNT_MAX on the port. A large one counts several times. */
  registrations: { what: 'registrations', userMax: 8_000 },
} as const satisfies Record<string, Bound>;
/** A registration counts once for each such amount of memory. */
export const REGISTRATION_SIZE_BYTES = 128 * KIB;
/** The memory of a registered topic besides its name, with its place in the index. */
export const TOPIC_SIZE_BYTES = 64;
/** On one gRPC connection. Clients queue further calls. */
export const CONNECTION_CALLS_MAX = 128;
/** The requests of all open gRPC calls. Beyond it, the largest connections of the address that holds most are closed. */
export const UNFINISHED = { sizeBytesMax: 256 * MIB, checkPeriodMs: 100 } as const;
/** An order configuration may arrive before the registration that it describes. Tools wait 5 s. */
export const ORDER_WAIT_MS = 3_000;
export const ORDER_POLL_MS = 100;
/** How long a stop waits for calls in progress. */
export const CLOSE_GRACE_MS = 1_000;

/** At most one refused registration is logged in this time; brokers retry every second. */
export const REFUSAL_LOG_PERIOD_MS = 10_000;
