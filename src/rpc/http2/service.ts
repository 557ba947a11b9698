/** What the transport needs from the service above it, and what a handler sees of its call. */

export const GRPC_STATUS = {
  ok: 0,
  invalidArgument: 3,
  deadlineExceeded: 4,
  resourceExhausted: 8,
  unimplemented: 12,
  internal: 13,
} as const;

/** An answer up to this size is copied when it is written, so `encode` may reuse its buffer. */
export const COPIED_BYTES_MAX = 16_384;

/** Successive calls of a connection share one object while their headers are equal, so it can key a cache. */
export interface Metadata {
  /** No value or one: repeated headers are joined with ", ". */
  get(name: string): readonly string[];
}

export interface IncomingCall {
  readonly metadata: Metadata;
  /** `ip:port` */
  getPeer(): string;
}

export interface ServerCall<Response> extends IncomingCall {
  /** Unique within the connection. */
  readonly id: number;
  /** The call ended before the handler ended it. `write` and `end` then do nothing. */
  readonly cancelled: boolean;
  onCancel: (() => void) | null;
  /** On the clock that `receive` and `tick` are given; infinite without a deadline. */
  getDeadline(): number;
  /** The first write of a server stream cancels the call if the client is too far behind with reading. */
  write(response: Response): void;
  /** The default is OK. */
  end(status?: number, message?: string): void;
}

/** A unary call or a server stream. */
export interface RequestCall<Request, Response> extends ServerCall<Response> {
  /** Valid until `end`. */
  readonly request: Request;
  /** Its size on the wire, after decompression. */
  readonly requestBytes?: number;
}

export interface StreamCall<Request, Response> extends RequestCall<Request, Response> {
  /** Follows a `write`. The bytes are whole messages, each with gRPC's prefix, and are copied. */
  writeFramed(bytes: Uint8Array): void;
}

export interface DuplexCall<Request, Response> extends ServerCall<Response> {
  /** The client is not reading. */
  readonly isBackedUp: boolean;
  /** Calls back once, after earlier answers have left: with the next request, or with null after the last one. */
  read(take: (request: Request | null) => void): void;
}

export type HandledCall = StreamCall<object, object> & DuplexCall<object, object>;

/** A unary call before its request is decoded. */
export interface UndecodedCall extends ServerCall<object> {
  /** Its connection. */
  readonly host: { readonly user: string };
  /** Decodes the request and serves it, unless the call has ended. */
  deliver(request: Buffer): void;
}

/** Paces the calls of a unary method. It may end a call instead of delivering its request. */
export interface Intake {
  /** A large request is about to get its window. */
  announce(call: UndecodedCall, sizeBytes: number, nowMs: number): void;
  take(call: UndecodedCall, request: Buffer, nowMs: number): void;
}

export interface Method {
  readonly kind: 'unary' | 'serverStream' | 'duplex';
  /** Omitted: each request is served as it arrives. */
  readonly intake?: Intake;
  /** The result may alias the bytes. @throws Error if they are malformed */
  decode(bytes: Buffer): object;
  encode(response: object): Uint8Array;
  /** Runs when the request is complete; for a duplex call, when it opens. */
  serve(call: HandledCall): void;
}

export type Inflated = Buffer | 'tooLarge' | 'malformed';

export interface Service {
  /** By path. */
  readonly methods: ReadonlyMap<string, Method>;
  /** The headers that handlers read. `:scheme` and `:authority` are always kept, and all others dropped. */
  readonly metadataNames: readonly string[];
  /**
   * The user to whose share a call counts; null if it does not authenticate. The first user lifts the limits for
   * strangers. A user holds for the following calls with the same metadata.
   */
  userOf(call: IncomingCall): string | null;
  /** A call that failed authentication has closed. Its client can infer the failure, even if no handler saw the call. */
  onUnauthenticatedEnd(call: IncomingCall): void;
  /** The client will not read the whole answer of a call that its handler has ended. */
  onUnread(peer: string, callId: number): void;
  /** Must call `done` once, in a later turn. */
  inflate(
    encoding: 'gzip' | 'deflate',
    bytes: Buffer,
    sizeBytesMax: number,
    done: (result: Inflated) => void,
  ): void;
  /** A handler or the transport threw. The connection is closed. */
  onBug(error: unknown): void;
}
