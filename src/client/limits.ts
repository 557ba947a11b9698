/** Bounds and times of the client. */

export const RECONNECT_MS_MIN = 100;
export const RECONNECT_MS_MAX = 1_000;

/** One name server gets this long before the next is asked. */
export const NAME_SERVER_TIMEOUT_MS = 1_000;
/** A command gives up on silent name servers after this long, whatever its timeout. */
export const LOOKUP_PATIENCE_MS_MAX = 10_000;
/** One node gets this long for an attempt; it waits for a leader itself for 2 s. */
export const ATTEMPT_TIMEOUT_MS = 3_000;
/** One node gets this long for a change of the group, which is several entries, one after the other. */
export const CHANGE_ATTEMPT_TIMEOUT_MS = 10_000;
/** The pause between rounds over all nodes; it doubles each time. */
export const RETRY_DELAY_MS_MIN = 50;
export const RETRY_DELAY_MS_MAX = 500;
/** Routes are fetched again at this age, and at once after a failed attempt. */
export const ROUTES_AGE_MS_MAX = 30_000;
/** Time for the round trip, added to the wait time of a long poll. */
export const LONG_POLL_SLACK_MS = 2_000;

export const STATUS_TIMEOUT_MS = 1_500;
/** Broker groups that one command or view asks at the same time. */
export const GROUPS_AT_ONCE_MAX = 16;

/**
 * The shortest interval between DNS lookups on reconnection. A machine may come back with another address, and gRPC's
 * default of 30 s would prolong the outage.
 */
export const RESOLVE_AGAIN_MS_MIN = 250;

/** Nodes of a cluster connect directly, ignoring the environment's proxy settings. */
export const DIRECT_CHANNEL = {
  'grpc.dns_min_time_between_resolutions_ms': RESOLVE_AGAIN_MS_MIN,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
} as const;
/** A silent name server is noticed after the period plus the timeout. Every version answers pings. */
export const NAME_SERVER_KEEPALIVE = {
  'grpc.keepalive_time_ms': 2_000,
  'grpc.keepalive_timeout_ms': 3_000,
} as const;
/** Keepalive of an application's connections to brokers. The timeout allows for an application that blocks its event loop. */
export const APPLICATION_KEEPALIVE = {
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 10_000,
} as const;
/** A verification fails when the node answers no ping for this long. */
export const VERIFY_KEEPALIVE_MS = 10_000;

/** A leader confirms that it leads with a round of heartbeats. */
export const BACKUP_MARK_TIMEOUT_MS = 3_000;
/** A new group may have to take its first snapshot when a backup begins. */
export const BACKUP_BEGIN_TIMEOUT_MS = 30_000;
/** At the slowest rate that may be asked for, a chunk comes within this time. */
export const BACKUP_SILENCE_MS_MAX = 30_000;
/** A chunk with the largest entry, and its envelope. */
export const BACKUP_MESSAGE_SIZE_BYTES_MAX = 64 * 1024 * 1024;

/** Requests for the accounts of single consumer groups that one broker group gets at a time. */
export const ACCOUNT_CALLS_AT_ONCE_MAX = 4;

/** Queues in one page of the list of topics, from all broker groups together: about 20 MiB of objects. */
export const LISTED_QUEUES_PER_PAGE = 16_384;
