/** The bounds of the HTTP/2 transport. docs/internals/http2-abuse.md names the abuse that each one stops. */
import type { Bound } from '../../base/shares.ts';
import { KIB, MIB } from '../../base/sizes.ts';

/** The period of `tick`. Timeouts count ticks, so a process that was paused does not blame its clients. */
export const TICK_MS = 1_000;

export interface ConnectionLimits {
  /** Maximum open calls. It is advertised to clients, which queue further calls. */
  readonly callsMax: number;
  /** Calls that the client cancels, or that the transport resets or refuses: in a burst, and each second after it. */
  readonly resetsMax: number;
  readonly resetsPerSecond: number;
  /** Maximum frames beyond the credit that messages earn: in a burst, and each second after it. */
  readonly idleFramesMax: number;
  readonly idleFramesPerSecond: number;
  /** One request message, also after decompression. */
  readonly requestSizeBytesMax: number;
  /** Incomplete requests, large headers and unsent answers. */
  readonly heldBytesMax: number;
}

/** All connections of a port together. Beyond it, the largest ones of the user that holds most are closed. */
export const PORT_HELD_BYTES_MAX = 256 * MIB;
/** Above this, each connection uploads one large request at a time, and one that is behind gets no new stream of answers. */
export const PORT_CROWDED_BYTES = PORT_HELD_BYTES_MAX / 2;

export const PORT_SHARES = {
  /** A connection belongs to the user of its first authenticated call. */
  connections: { what: 'connections', userMax: 100_000 },
  /** From their headers on, at 500 bytes each. A leader lets 20,000 polls and pulls of a user wait. */
  calls: { what: 'open calls', userMax: 50_000 },
  /** Duplex calls. A client keeps one or two open at each node. */
  streams: { what: 'Telemetry streams', userMax: 100_000 },
  /** The full size of what blocked peers may upload (uploads.ts). It counts for the user of the connection. */
  blockedUploads: { what: 'bytes of uploads', userMax: PORT_CROWDED_BYTES },
} as const satisfies Record<string, Bound>;

/** A stranger is a connection on which no call has authenticated yet. */
export const STRANGER_LIMITS: ConnectionLimits = {
  callsMax: 128,
  resetsMax: 500,
  resetsPerSecond: 50,
  idleFramesMax: 1_000,
  idleFramesPerSecond: 100,
  requestSizeBytesMax: 128 * KIB,
  heldBytesMax: 512 * KIB,
};
/** What each open call of a stranger counts as held, for its own objects and ordinary metadata. */
export const STRANGER_CALL_BYTES = 2 * KIB;
/** Beyond it, the oldest stranger is closed. */
export const STRANGERS_MAX = 4_096;
/** Beyond it, the stranger that holds most is closed. */
export const STRANGERS_HELD_BYTES_MAX = 32 * MIB;

export const AUTHENTICATED_LIMITS: ConnectionLimits = {
  callsMax: 10_000,
  resetsMax: 10_000,
  resetsPerSecond: 1_000,
  idleFramesMax: 10_000,
  idleFramesPerSecond: 1_000,
  // More than the limit of a send, so that an oversized batch gets a refusal that explains itself.
  requestSizeBytesMax: 16 * MIB,
  heldBytesMax: PORT_HELD_BYTES_MAX,
};

/** The frame credit that messages earn, in either direction. Clients answer data with window updates and pings. */
export const FRAMES_PER_MESSAGE = 8;
export const BYTES_PER_FRAME = 256;

/** The headers of a call, both as sent and as expanded by HPACK. */
export const HEADERS_SIZE_BYTES_MAX = 64 * KIB;
export const CONTINUATIONS_MAX = 16;
/** Metadata up to this size is part of a call's ordinary cost. The rest counts as held. */
export const METADATA_FREE_BYTES = KIB;
export const STATUS_MESSAGE_LENGTH_MAX = 512;

/** The receive window of a connection. The largest send fits in what is always open of it, so distance costs no round trips. */
export const CONNECTION_WINDOW_BYTES = 8 * MIB;
/** Large requests that one connection may upload at once. The others wait for their window. */
export const UPLOADS_BYTES_MAX = 16 * MIB;
/** Round trips without a byte of an upload, after which a peer is blocked (uploads.ts). Clients answer a ping before they send data. */
export const BLOCKED_PINGS = 3;
/** How long the requests of a blocked peer wait for room on the port. Clients give a send 3 s. */
export const BLOCKED_MS_MAX = 2_000;
/** Data that is framed for one write to the socket. */
export const OUTPUT_BYTES_MAX = 256 * KIB;
/** While a connection has more unsent than this, a new stream of answers is refused. */
export const UNSENT_BYTES_MAX = 64 * MIB;
/** A duplex call with more unsent than this reports that it is backed up. */
export const BACKED_UP_BYTES = 16 * KIB;
/** Maximum messages that a port decompresses at once. Connections are served round-robin. */
export const INFLATIONS_MAX = 2;

/** From the start of a connection to the client's first SETTINGS. */
export const PREFACE_MS_MAX = 10_000;
/** A request or a waiting answer must advance by TRANSFER_BYTES_MIN in this time. Only the client's deadline bounds the whole. */
export const TRANSFER_MS_MAX = 60_000;
export const TRANSFER_BYTES_MIN = 16 * KIB;
/**
 * A client that completes no frame gets a ping after the first, and is dead after the sum. Any frame counts, because on a slow
 * link the ping and its answer wait behind all data.
 */
export const KEEPALIVE_TIME_MS = 30_000;
export const KEEPALIVE_TIMEOUT_MS = 10_000;
