/** One HTTP/2 stream and the gRPC call on it: from DATA to requests, and from answers to DATA and trailers. */
import type { Holder, Shares } from '../../base/shares.ts';
import { GRPC_HEADERS, NOT_GRPC_BODY, NOT_GRPC_HEADERS, trailersOf } from './answer-heads.ts';
import type { CallHost, CallShares } from './call-host.ts';
import { ERROR, FLAG, FRAME, INITIAL_WINDOW_BYTES, invariant, NO_BYTES } from './frames.ts';
import { Inbox, MESSAGE_FLAG, PREFIX_BYTES } from './inbox.ts';
import type { Inflation } from './inflations.ts';
import {
  BACKED_UP_BYTES,
  BYTES_PER_FRAME,
  FRAMES_PER_MESSAGE,
  METADATA_FREE_BYTES,
  STRANGER_CALL_BYTES,
  TICK_MS,
  TRANSFER_BYTES_MIN,
  TRANSFER_MS_MAX,
} from './limits.ts';
import { type RequestHead, timeoutMsOf } from './request-head.ts';
import type { SendingStream } from './sender.ts';
import {
  type HandledCall,
  type Inflated,
  type Metadata,
  type Method,
  GRPC_STATUS as STATUS,
  type UndecodedCall,
} from './service.ts';
import type { Upload } from './uploads.ts';

/** A window is renewed when this much of it is used, so any smaller message fits without an admission. */
const RENEWAL_BYTES = INITIAL_WINDOW_BYTES >> 1;
const NO_REQUEST = {};
const END_OF_DATA = { bytes: NO_BYTES, from: 0, to: 0, sizeBytes: 0, endsStream: true };
type Data = Readonly<typeof END_OF_DATA & { isLent?: boolean }>;

export class Call implements HandledCall, UndecodedCall, SendingStream, Upload, Inflation {
  readonly id: number;
  readonly metadata: Metadata;
  readonly inbox: Inbox;
  readonly host: CallHost;
  request: object = NO_REQUEST;
  requestBytes = -1;
  cancelled = false;
  onCancel: (() => void) | null = null;
  isUnauthenticated = false;
  sendWindowBytes: number;
  unsent: Uint8Array[] | null = null;
  unsentBytes = 0;
  queuedBytes = 0;
  readonly #encoding: string;
  readonly #deadlineAtMs: number;
  readonly #ownBytes: number;
  readonly #isHead: boolean;
  /** null: the request is not gRPC, or is refused. */
  #method: Method | null = null;
  /** Where the call counts, and for whom; null if it was refused there. */
  #shares: Shares | null = null;
  #holder: Holder | null = null;
  /** Bytes remaining according to content-length; NaN without that header. */
  #promisedBytes: number;
  #receiveWindowBytes = INITIAL_WINDOW_BYTES;
  /** The size of a large request that may arrive in full; 0 while it waits for that; null without one. */
  #admittedBytes: number | null = null;
  #take: ((request: object | null) => void) | null = null;
  /** Set once the answer is complete. Empty: it ends without trailers. */
  #trailers: Buffer | null = null;
  #hasRequestEnded = false;
  #hasSentHeaders = false;
  #isInflating = false;
  #isAdvancing = false;
  #isClosed = false;
  /** How far the request and the answer are behind the slowest pace that is allowed. */
  #awaitedMs = 0;
  #unreadMs = 0;

  constructor(host: CallHost, id: number, head: RequestHead, nowMs: number) {
    this.host = host;
    this.id = id;
    this.metadata = head.metadata;
    this.inbox = new Inbox(host.allowance);
    this.sendWindowBytes = host.sender.initialStreamWindowBytes;
    this.#encoding = head.encoding;
    this.#deadlineAtMs = nowMs + timeoutMsOf(head.timeout);
    this.#promisedBytes = head.contentLength;
    this.#isHead = head.isHead;
    const baseBytes = host.allowance.isStranger ? STRANGER_CALL_BYTES : 0;
    this.#ownBytes = baseBytes + Math.max(0, head.newMetadataBytes - METADATA_FREE_BYTES);
    host.allowance.hold(this.#ownBytes);
  }

  get isBackedUp(): boolean {
    return this.unsentBytes > BACKED_UP_BYTES;
  }

  /** A stranger's requests are refused anyway, and must not take the room of others. */
  get #intake(): Method['intake'] {
    return this.host.allowance.isStranger ? undefined : this.#method?.intake;
  }

  get #isOver(): boolean {
    return this.#isClosed || this.#trailers !== null;
  }

  getPeer(): string {
    return this.host.peer;
  }

  getDeadline(): number {
    return this.#deadlineAtMs;
  }

  write(response: object): void {
    if (this.#isOver) return;
    const { sender } = this.host;
    const method = this.#method!;
    if (method.kind === 'serverStream' && !this.#hasSentHeaders && sender.isFarBehind) {
      this.#refuse(STATUS.resourceExhausted, 'The client has not read its earlier answers');
      return;
    }
    let message: Uint8Array;
    try {
      message = method.encode(response);
    } catch (error) {
      this.host.service.onBug(error);
      this.#refuse(STATUS.internal, 'Error serializing response');
      return;
    }
    this.#sendHeaders(GRPC_HEADERS);
    sender.sendMessage(this, message);
  }

  writeFramed(bytes: Uint8Array): void {
    if (!this.#isOver) this.host.sender.sendBytes(this, bytes);
  }

  end(status: number = STATUS.ok, message = ''): void {
    // The answer may wait long for its window. Meanwhile these would retain memory that no limit counts.
    this.request = NO_REQUEST;
    this.onCancel = null;
    this.#finish(status, message);
  }

  read(take: (request: object | null) => void): void {
    this.#take = take;
    this.host.guard(() => this.#advance());
  }

  deliver(request: Buffer): void {
    if (!this.#isOver) this.host.guard(() => this.#deliver(request));
  }

  /** Runs once, after the connection has registered the call. */
  open(head: RequestHead, endsStream: boolean, holder: Holder, port: CallShares): void {
    const method = head.isGrpc ? this.host.service.methods.get(head.path) : null;
    if (!this.#account(0, endsStream)) return;
    const shares = method?.kind === 'duplex' ? port.streams : port.calls;
    const refusal = shares.take(holder);
    if (refusal !== null) {
      this.#refuse(STATUS.resourceExhausted, refusal);
      return;
    }
    this.#shares = shares;
    this.#holder = holder;
    if (method === undefined) {
      this.#refuse(STATUS.unimplemented, `The server does not implement the method ${head.path}`);
    } else if (method !== null && Number.isNaN(this.#deadlineAtMs)) {
      this.#refuse(STATUS.internal, `Invalid grpc-timeout value "${head.timeout}"`);
    } else {
      this.#method = method;
      if (method?.kind === 'duplex') {
        // Some clients wait for the headers before they send anything.
        this.#sendHeaders(GRPC_HEADERS);
        method.serve(this);
      }
      if (endsStream) this.#advance();
    }
  }

  receive({ bytes, from, to, sizeBytes, endsStream, isLent }: Data): void {
    this.#receiveWindowBytes -= sizeBytes;
    if (this.#hasRequestEnded) this.reset(ERROR.streamClosed);
    else if (this.#receiveWindowBytes < 0) this.reset(ERROR.flowControl);
    else if (this.#account(to - from, endsStream) && !this.#isOver) {
      if (this.#method !== null) {
        this.host.allowance.earnFrames((to - from) / BYTES_PER_FRAME);
        this.inbox.append(bytes, from, to, isLent);
        if (this.#intake && this.#encoding === 'identity') this.host.pacedBytes += to - from;
        this.#awaitedMs = caughtUp(this.#awaitedMs, to - from);
        if ((this.#admittedBytes ?? 0) > 0) this.host.uploads.onProgress();
      }
      this.#advance();
    }
  }

  receiveTrailers(areValid: boolean): void {
    if (areValid || this.#hasRequestEnded) this.receive(END_OF_DATA);
    else this.reset(ERROR.protocol);
  }

  admit(sizeBytes: number): void {
    this.#admittedBytes = sizeBytes;
    this.#renewWindow();
  }

  refuse(): void {
    this.#refuse(STATUS.resourceExhausted, 'Too many large requests are arriving at once');
  }

  onPartSent(sizeBytes: number): void {
    this.#unreadMs = caughtUp(this.#unreadMs, sizeBytes);
  }

  onSent(): void {
    this.#unreadMs = 0;
    if (this.#trailers === null) {
      this.#advance();
      return;
    }
    const { output } = this.host;
    if (this.#method?.kind === 'serverStream') this.host.onAnswered();
    if (this.#trailers.length > 0) output.headers(this.id, this.#trailers, true);
    else output.frame(FRAME.data, FLAG.endStream, this.id, 0);
    // Tells the client to stop sending (RFC 9113, section 8.1).
    if (!this.#hasRequestEnded) this.host.resetStream(this.id, ERROR.none);
    this.close();
  }

  tick(nowMs: number): void {
    if (this.#isClosed) return;
    const isExpected = this.#method?.kind !== 'duplex' || this.inbox.sizeBytes > 0;
    if (isExpected && !this.#hasRequestEnded && this.#admittedBytes !== 0)
      this.#awaitedMs += TICK_MS;
    if (this.unsent !== null) this.#unreadMs += TICK_MS;
    const isLate = nowMs >= this.#deadlineAtMs;
    const isSlow = this.#awaitedMs > TRANSFER_MS_MAX;
    if (this.unsent !== null || this.#method === null) {
      if (isLate || isSlow || this.#unreadMs > TRANSFER_MS_MAX) this.reset(ERROR.cancel);
    } else if (isLate) {
      this.#cancel(STATUS.deadlineExceeded, 'Deadline exceeded');
    } else if (isSlow) {
      this.#refuse(STATUS.deadlineExceeded, `The request has stalled for ${TRANSFER_MS_MAX} ms`);
    }
  }

  reset(code: number): void {
    this.host.resetStream(this.id, code);
    this.close();
  }

  /** Releases everything. A handler that has not ended the call is notified of the cancellation. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const host = this.host;
    this.inbox.clear();
    this.#endUpload();
    if (this.#isInflating) host.inflations.remove(host, this);
    const isUnread = this.unsent !== null;
    host.sender.drop(this);
    host.allowance.hold(-this.#ownBytes);
    if (this.#holder !== null) this.#shares?.give(this.#holder);
    host.forget(this.id);
    if (this.isUnauthenticated) host.guard(() => host.service.onUnauthenticatedEnd(this));
    if (this.#trailers === null) this.#tellCancelled();
    else if (isUnread) host.guard(() => host.service.onUnread(host.peer, this.id));
  }

  inflate(done: () => void): void {
    const host = this.host;
    const { requestSizeBytesMax } = host.allowance.limits;
    const encoding = this.#encoding === 'gzip' ? 'gzip' : 'deflate';
    host.service.inflate(encoding, this.#takeMessage(), requestSizeBytesMax, (result) => {
      done();
      this.#isInflating = false;
      if (!this.#isOver) host.guard(() => this.#onInflated(result, requestSizeBytesMax));
    });
  }

  #onInflated(result: Inflated, sizeBytesMax: number): void {
    if (result === 'malformed') this.#refuse(STATUS.internal, 'Failed to decompress message');
    else if (result === 'tooLarge')
      this.#refuseSize(`Received message that decompresses to a size larger than ${sizeBytesMax}`);
    else this.#offer(result);
    this.#advance();
  }

  /** @returns false if the bytes contradict content-length, which resets the stream */
  #account(sizeBytes: number, endsStream: boolean): boolean {
    this.#promisedBytes -= sizeBytes;
    this.#hasRequestEnded = endsStream;
    const isWrong = this.#promisedBytes < 0 || (endsStream && this.#promisedBytes > 0);
    if (isWrong) this.reset(ERROR.protocol);
    return !isWrong;
  }

  /** A handler may call `read` from its callback, so this loops instead of recursing. */
  #advance(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    while (!this.#isOver && !this.#isInflating && this.#isMessageDue()) this.#readMessage();
    this.#isAdvancing = false;
    this.#renewWindow();
  }

  /** Also ends a request that can no longer become valid. */
  #isMessageDue(): boolean {
    const { hasMessage, messageBytes, sizeBytes } = this.inbox;
    const bytesMax = this.host.allowance.limits.requestSizeBytesMax;
    if (this.#method === null) {
      if (this.#hasRequestEnded) this.#answerNotGrpc();
      return false;
    }
    if (messageBytes > bytesMax) {
      this.#refuseSize(`Received message larger than max (${messageBytes} vs ${bytesMax})`);
      return false;
    }
    if (!hasMessage && !this.#hasRequestEnded) {
      if (this.#admittedBytes === null && PREFIX_BYTES + messageBytes > RENEWAL_BYTES)
        this.#askForWindow(messageBytes);
      return false;
    }
    if (this.#method.kind === 'duplex') return this.#isDuplexMessageDue(hasMessage);
    if (this.requestBytes >= 0) return false;
    if (hasMessage && sizeBytes === PREFIX_BYTES + messageBytes) return this.#hasRequestEnded;
    this.#refuse(STATUS.unimplemented, 'The method takes exactly one request message');
    return false;
  }

  #askForWindow(messageBytes: number): void {
    const host = this.host;
    // A request that fits in the first window arrives in any case.
    if (PREFIX_BYTES + messageBytes > INITIAL_WINDOW_BYTES)
      this.#intake?.announce(this, messageBytes, host.nowMs);
    // The reset that follows an early answer is not the client's fault.
    if (this.#isOver) host.allowance.resetsLeft++;
    else {
      this.#admittedBytes = 0;
      host.uploads.ask(this, PREFIX_BYTES + messageBytes);
    }
  }

  #isDuplexMessageDue(hasMessage: boolean): boolean {
    if (this.#take === null || this.unsent !== null) return false;
    if (hasMessage) return true;
    if (this.inbox.sizeBytes > 0) this.#refuse(STATUS.internal, 'The last message is incomplete');
    else this.#pass(null);
    return false;
  }

  #readMessage(): void {
    const { flag, hasMessage } = this.inbox;
    invariant(hasMessage, 'only a complete message is read');
    const encoding = flag === MESSAGE_FLAG.plain ? 'identity' : this.#encoding;
    if (flag > MESSAGE_FLAG.compressed)
      this.#refuse(STATUS.internal, `A message has the unknown flag ${flag}`);
    else if (encoding === 'identity') this.#offer(this.#takeMessage());
    else if (encoding === 'gzip' || encoding === 'deflate') {
      this.#isInflating = true;
      this.host.inflations.add(this.host, this);
    } else {
      const why = `Received message compressed with unsupported encoding "${encoding}"`;
      this.#refuse(STATUS.unimplemented, why);
    }
  }

  #takeMessage(): Buffer {
    // A stranger's request may wait for its refusal, and must not keep a chunk alive meanwhile.
    if (this.host.allowance.isStranger) this.inbox.keep();
    const message = this.inbox.take();
    this.#awaitedMs = 0;
    this.#endUpload();
    return message;
  }

  #offer(message: Buffer): void {
    const intake = this.#intake;
    this.requestBytes = message.length;
    this.host.allowance.earnFrames(FRAMES_PER_MESSAGE);
    if (intake === undefined) this.#deliver(message);
    else intake.take(this, message, this.host.nowMs);
  }

  #deliver(message: Buffer): void {
    const method = this.#method;
    invariant(method !== null && !this.#isOver, 'only an open gRPC call gets a request');
    let request: object;
    try {
      request = method.decode(message);
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      this.#refuse(STATUS.internal, 'Error deserializing request');
      return;
    }
    if (method.kind === 'duplex') this.#pass(request);
    else {
      this.request = request;
      method.serve(this);
    }
  }

  #pass(request: object | null): void {
    const take = this.#take;
    invariant(take !== null, 'a duplex call gets a request only when it has asked for one');
    this.#take = null;
    take(request);
  }

  #endUpload(): void {
    const admittedBytes = this.#admittedBytes;
    this.#admittedBytes = null;
    if (admittedBytes !== null) this.host.uploads.end(this, admittedBytes);
  }

  /** The inbox and the window together stay within the initial window, plus an admitted message. */
  #renewWindow(): void {
    if (this.#hasRequestEnded || this.#isOver) return;
    const roomBytes = INITIAL_WINDOW_BYTES + (this.#admittedBytes ?? 0) - this.inbox.sizeBytes;
    const incrementBytes = roomBytes - this.#receiveWindowBytes;
    if (incrementBytes < RENEWAL_BYTES) return;
    this.#receiveWindowBytes = roomBytes;
    this.host.output.word(FRAME.windowUpdate, this.id, incrementBytes);
  }

  #sendHeaders(block: Buffer): void {
    if (!this.#hasSentHeaders) this.host.output.headers(this.id, block, false);
    this.#hasSentHeaders = true;
  }

  #answerNotGrpc(): void {
    this.host.allowance.resetsLeft--;
    this.#trailers = NO_BYTES;
    this.#sendHeaders(NOT_GRPC_HEADERS);
    if (this.#isHead) this.onSent();
    else this.host.sender.enqueue(this, NOT_GRPC_BODY);
  }

  #refuseSize(why: string): void {
    const hint = this.host.allowance.isStranger ? ' before the client has authenticated' : '';
    this.#refuse(STATUS.resourceExhausted, why + hint);
  }

  #refuse(status: number, why: string): void {
    // Otherwise the RST_STREAM that follows the answer is charged to the allowance.
    if (this.#hasRequestEnded) this.host.allowance.resetsLeft--;
    this.#cancel(status, why);
  }

  #cancel(status: number, why: string): void {
    this.#finish(status, why);
    this.#tellCancelled();
  }

  #finish(status: number, message: string): void {
    if (this.#isOver) return;
    this.#trailers = trailersOf(status, message, !this.#hasSentHeaders);
    if (this.unsent === null) this.onSent();
  }

  #tellCancelled(): void {
    this.cancelled = true;
    if (this.onCancel !== null) this.host.guard(this.onCancel);
  }
}

function caughtUp(behindMs: number, sizeBytes: number): number {
  return Math.max(0, behindMs - Math.floor((sizeBytes * TRANSFER_MS_MAX) / TRANSFER_BYTES_MIN));
}
