/** Bounds and times of the HTTP endpoint: it serves probes and scrapers, a handful of small requests. */
import { KIB, MIB } from '../../../base/sizes.ts';

export const HEADER_SIZE_BYTES_MAX = 8 * KIB;
export const REQUEST_MS_MAX = 5_000;
/** How often connections are looked at; Node's own default is as long as six slow requests. */
export const CONNECTION_CHECK_MS = 1_000;
export const IDLE_CONNECTION_MS_MAX = 30_000;
export const CONNECTION_COUNT_MAX = 256;
export const REQUESTS_PER_CONNECTION_MAX = 1_000;

/** A write older than this: the disk does not answer, and restarting the process may help. */
export const LIVE_DISK_STALL_MS_MAX = 30_000;
/** A write older than this: send clients to another node. */
export const READY_DISK_STALL_MS_MAX = 5_000;
/** Committed entries not applied yet; a healthy node is a few entries behind at any moment. */
export const READY_APPLY_LAG_MAX = 1_024;

/** Step at which the event loop's delay is sampled. */
export const EVENT_LOOP_RESOLUTION_MS = 10;

/** Series of one family of metrics that has one for each topic or consumer group. */
export const METRICS_SERIES_MAX = 500;
/** The same at /metrics/detailed. */
export const DETAILED_SERIES_MAX = 20_000;

/** What the page may ask for. */
export const API_LIMITS = {
  /** Of a change, as JSON. */
  bodySizeBytesMax: 64 * KIB,
  /** Rows of one answer. */
  rowsMax: 100,
  /** Of a message, as text. */
  shownBodyBytesMax: 32 * KIB,
  /** Of bytes that are no text. */
  shownHexBytesMax: 256,
  messagesMax: 20,
  /** Log read for one message trace; the command line reads further. */
  tracedBytesMax: 128 * MIB,
  lettersMax: 50,
  eventsMax: 50,
  transactionsMax: 100,
  callMs: 3_000,
  /** Of a list of everything: nobody waits for it but the first. */
  listMs: 10_000,
  /** A change of the group is several entries, one after the other. */
  changeMs: 20_000,
  /** Answers that are kept for others who ask the same. */
  sharedMax: 100,
  sharedMsMin: 900,
  sharedMsMax: 10_000,
  /** An old list is shown so long while the next one is on its way. */
  staleMsMax: 20_000,
  /** Of a long list: it holds so many times as long as it took. */
  restPerWork: 10,
} as const;

export const SESSION_LIMITS = {
  /** One working day. */
  ageMsMax: 8 * 3_600_000,
  /** A visible page polls, so this ends the sessions of closed and hidden tabs. */
  idleMsMax: 30 * 60_000,
  /** A user's oldest session ends first, so nobody can sign out other users. The user limit bounds the total. */
  perUserMax: 20,
} as const;
