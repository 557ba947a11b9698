/**
 * Serves a gRPC call with one uncompressed request directly on its HTTP/2 stream, with the handler that grpc-js would
 * call. The library spends more time on such a call than the broker spends on its message, and it writes a streamed
 * answer one element for each turn of the event loop (ADR-11).
 *
 * The handler must answer before the deadline of the call: no timer runs here.
 */
import { EventEmitter } from 'node:events';
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { type Metadata, status } from '@grpc/grpc-js';

/** A flag for compression, and the size as u32. */
const PREFIX_SIZE_BYTES = 5;
const RESPONSE_HEADERS = { ':status': 200, 'content-type': 'application/grpc+proto' };
const RESPONSE_OPTIONS = { waitForTrailers: true, sendDate: false };
const OK_TRAILERS = { 'grpc-status': '0' };

/** The members that a direct call and a call of grpc-js have in common. */
export interface RequestCall<Request> extends Pick<EventEmitter, 'on' | 'once' | 'removeListener'> {
  readonly request: Request;
  readonly metadata: Pick<Metadata, 'get'>;
  readonly cancelled: boolean;
  getPeer(): string;
  getDeadline(): Date | number;
}

export interface StreamingCall<Request, Response> extends RequestCall<Request> {
  write(response: Response): boolean;
  end(): void;
}

export interface DirectMethod {
  requestDeserialize(bytes: Buffer): object;
  responseSerialize(response: object): Buffer;
  serve(call: StreamingCall<object, object>, answer: (error: null, response: object) => void): void;
}

export interface DirectStream {
  readonly stream: ServerHttp2Stream;
  readonly headers: IncomingHttpHeaders;
  readonly method: DirectMethod;
  readonly peer: string;
  /** Infinite: the call has no deadline. */
  readonly deadlineAtMs: number;
  readonly requestSizeBytesMax: number;
}

export function serveDirectly(direct: DirectStream): void {
  const { stream, requestSizeBytesMax } = direct;
  const pieces: Buffer[] = [];
  let sizeBytes = -PREFIX_SIZE_BYTES;
  stream.on('error', awaitClose);
  stream.on('data', (piece: Buffer) => {
    if (stream.headersSent) return;
    pieces.push(piece);
    sizeBytes += piece.length;
    const claimedBytes = Math.max(sizeBytes, declaredSizeOf(pieces[0] ?? piece));
    if (claimedBytes <= requestSizeBytesMax) return;
    pieces.length = 0;
    const why = `Received message larger than max (${claimedBytes} vs ${requestSizeBytesMax})`;
    refuse(stream, status.RESOURCE_EXHAUSTED, why);
  });
  stream.on('end', () => {
    if (stream.headersSent || isClosed(stream)) return;
    const [first] = pieces;
    begin(direct, first !== undefined && pieces.length === 1 ? first : Buffer.concat(pieces));
    pieces.length = 0;
  });
}

/** `close` follows each error and cancels the call. An error without a listener would end the process. */
function awaitClose(): void {}

function declaredSizeOf(bytes: Buffer): number {
  return bytes.length < PREFIX_SIZE_BYTES ? 0 : bytes.readUInt32BE(1);
}

function begin(direct: DirectStream, bytes: Buffer): void {
  const { stream, method } = direct;
  if (bytes.length !== PREFIX_SIZE_BYTES + declaredSizeOf(bytes)) {
    refuse(stream, status.UNIMPLEMENTED, 'The method takes exactly one request message');
    return;
  }
  let request: object;
  try {
    request = method.requestDeserialize(bytes.subarray(PREFIX_SIZE_BYTES));
  } catch (error) {
    // By the contract of grpc-js, a deserializer reports malformed bytes with any Error.
    if (!(error instanceof Error)) throw error;
    refuse(stream, status.INTERNAL, 'Error deserializing request');
    return;
  }
  const call = new DirectCall(direct, request);
  method.serve(call, (_, response) => {
    call.write(response);
    call.end();
  });
}

function refuse(stream: ServerHttp2Stream, code: status, why: string): void {
  if (isClosed(stream)) return;
  const headers = { ...RESPONSE_HEADERS, 'grpc-status': code, 'grpc-message': encodeURI(why) };
  stream.respond(headers, { endStream: true });
}

function isClosed(stream: ServerHttp2Stream): boolean {
  return stream.destroyed || stream.closed;
}

class DirectCall extends EventEmitter implements StreamingCall<object, object> {
  readonly request: object;
  readonly #direct: DirectStream;
  readonly #responses: object[] = [];
  readonly #onClose = (): void => void this.emit('cancelled');

  constructor(direct: DirectStream, request: object) {
    super();
    this.#direct = direct;
    this.request = request;
    direct.stream.on('close', this.#onClose);
  }

  get cancelled(): boolean {
    return isClosed(this.#direct.stream);
  }

  get metadata(): Pick<Metadata, 'get'> {
    return this;
  }

  get(name: string): string[] {
    const value = this.#direct.headers[name] ?? [];
    return typeof value === 'string' ? [value] : value;
  }

  getPeer(): string {
    return this.#direct.peer;
  }

  getDeadline(): number {
    return this.#direct.deadlineAtMs;
  }

  /** All responses are sent by `end`, so the handler must bound their size. */
  write(response: object): boolean {
    this.#responses.push(response);
    return true;
  }

  end(): void {
    const { stream, method } = this.#direct;
    // The stream outlives its call (base/in-flight-map.ts says why), and must not keep the request alive.
    stream.off('close', this.#onClose);
    if (isClosed(stream)) return;
    const messages = this.#responses.map((response) => method.responseSerialize(response));
    stream.respond(RESPONSE_HEADERS, RESPONSE_OPTIONS);
    stream.on('wantTrailers', sendOk);
    stream.end(withPrefixes(messages));
  }
}

function sendOk(this: ServerHttp2Stream): void {
  this.sendTrailers(OK_TRAILERS);
}

function withPrefixes(messages: readonly Buffer[]): Buffer {
  let sizeBytes = 0;
  for (const { length } of messages) sizeBytes += PREFIX_SIZE_BYTES + length;
  const bytes = Buffer.allocUnsafe(sizeBytes);
  let at = 0;
  for (const message of messages) {
    bytes[at] = 0;
    bytes.set(message, bytes.writeUInt32BE(message.length, at + 1));
    at += PREFIX_SIZE_BYTES + message.length;
  }
  return bytes;
}
