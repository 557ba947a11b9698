/**
 * One client's HTTP/2 connection as a state machine: `receive` turns bytes into calls, and `takeOutput` yields the bytes of
 * their answers. It knows no socket and no clock.
 */
import { InFlightMap } from '../../base/in-flight-map.ts';
import { anonymousAt, type Holder, type Shares } from '../../base/shares.ts';
import { Allowance, type PortMemory } from './allowance.ts';
import { Call } from './call.ts';
import type { CallHost } from './call-host.ts';
import { FrameReader } from './frame-reader.ts';
import { FrameWriter } from './frame-writer.ts';
import {
  broken,
  ConnectionError,
  ERROR,
  FLAG,
  FRAME,
  FRAME_PAYLOAD_BYTES_MAX,
  INITIAL_WINDOW_BYTES,
  invariant,
  PING_PAYLOAD,
  SETTING,
  SETTING_BYTES,
  U31_MAX,
} from './frames.ts';
import { HpackDecoder } from './hpack.ts';
import type { Inflations } from './inflations.ts';
import {
  CONNECTION_WINDOW_BYTES,
  HEADERS_SIZE_BYTES_MAX,
  KEEPALIVE_TIME_MS,
  KEEPALIVE_TIMEOUT_MS,
  PREFACE_MS_MAX,
  TICK_MS,
} from './limits.ts';
import { areValidTrailers, RequestHead, type Slots } from './request-head.ts';
import { Sender } from './sender.ts';
import type { Metadata, Service } from './service.ts';
import { Uploads } from './uploads.ts';

const FRAME_SIZE_SETTING_MAX = 2 ** 24 - 1;
const SETTING_ID_BYTES = 2;
/** A change of the initial window visits every call, and so costs one frame for this many of them. */
const CALLS_PER_FRAME = 16;

/** The socket's side of a connection. */
export interface Wire {
  /** `ip:port` */
  readonly peer: string;
  /** Added to every call, under names that the service does not accept from clients. */
  readonly metadata: ReadonlyMap<string, string>;
  /** There may be output, or the connection has closed. Call `takeOutput` later, never from within this call. */
  wake(): void;
}

/** What the connections of a port share. */
export interface Port {
  readonly service: Service;
  readonly slots: Slots;
  readonly memory: PortMemory;
  readonly inflations: Inflations;
  readonly calls: Shares;
  readonly streams: Shares;
  readonly blockedUploads: Shares;
  /** @throws ConnectionError if the user has too many connections */
  onAuthenticated(connection: Connection): void;
  onClosed(connection: Connection): void;
  /** Closes connections while the port holds too much. */
  shed(): void;
}

export class Connection implements CallHost {
  readonly peer: string;
  readonly service: Service;
  readonly allowance: Allowance;
  readonly output: FrameWriter;
  readonly sender: Sender;
  readonly uploads: Uploads;
  readonly inflations: Inflations;
  /** Once set, the socket should end after the remaining output. */
  isClosed = false;
  /** The user of the first authenticated call; until then the address. */
  user: string;
  nowMs = 0;
  pacedBytes = 0;
  /** The last authenticated call. A proxy carries the calls of several users. */
  #last: (Holder & { readonly metadata: Metadata }) | null = null;
  readonly #port: Port;
  readonly #reader = new FrameReader((frame) => this.#onFrame(frame));
  readonly #hpack = new HpackDecoder();
  readonly #head: RequestHead;
  readonly #calls = new InFlightMap<number, Call>();
  /** Calls whose inbox may point into the current chunk. */
  readonly #borrowers: Call[] = [];
  #lastStreamId = 0;
  /** The last stream that the GOAWAY of a drain admitted. */
  #drainedAtId: number | null = null;
  /** Frames for closed streams up to this one may have crossed our RST_STREAM. */
  #lastResetId = 0;
  #receivedBytes = 0;
  /** The output that the socket has not finished writing. */
  #writingBytes = 0;
  #bufferBytes = 0;
  #silentMs = 0;
  #receipt: 'none' | 'asked' | 'given' = 'none';

  constructor(port: Port, wire: Wire) {
    this.#port = port;
    this.#head = new RequestHead(port.slots, wire.metadata);
    this.peer = wire.peer;
    this.user = anonymousAt(wire.peer);
    this.service = port.service;
    this.inflations = port.inflations;
    this.allowance = new Allowance(port.memory);
    this.output = new FrameWriter(() => wire.wake());
    this.sender = new Sender(this.output, this.allowance);
    this.uploads = new Uploads(this.allowance, this.output);
    this.output.settings([
      [SETTING.maxConcurrentStreams, this.allowance.limits.callsMax],
      [SETTING.maxHeaderListSize, HEADERS_SIZE_BYTES_MAX],
    ]);
    this.output.word(FRAME.windowUpdate, 0, CONNECTION_WINDOW_BYTES - INITIAL_WINDOW_BYTES);
  }

  get heldBytes(): number {
    return this.allowance.heldBytes;
  }

  /** The connection has had one call, and the peer has read its stream of answers. */
  get hasServedOneCall(): boolean {
    return this.#lastStreamId === 1 && this.#receipt === 'given';
  }

  /** Requests alias the chunk, so the caller must not reuse it. */
  receive(chunk: Buffer, nowMs: number): void {
    if (this.isClosed) return;
    this.nowMs = nowMs;
    this.pacedBytes = 0;
    this.guard(() => {
      this.#reader.read(chunk);
      for (const call of this.#borrowers) call.inbox.keep();
      this.#settle();
    });
    this.#borrowers.length = 0;
    this.#port.shed();
  }

  /** Call it only when the socket has room, and again until it returns null. */
  takeOutput(): Buffer | null {
    if (this.isClosed) return this.output.take();
    this.guard(() => this.sender.fill());
    const bytes = this.output.take();
    this.#writingBytes = bytes?.length ?? 0;
    this.#countBuffers();
    this.#port.shed();
    // The port may just have closed this connection, with a GOAWAY.
    return bytes ?? this.output.take();
  }

  tick(nowMs: number): void {
    this.guard(() => {
      this.#silentMs += TICK_MS;
      if (!this.#reader.isGreeted && this.#silentMs > PREFACE_MS_MAX)
        throw broken(`No preface within ${PREFACE_MS_MAX} ms`);
      if (this.#silentMs >= KEEPALIVE_TIME_MS + KEEPALIVE_TIMEOUT_MS)
        throw new ConnectionError(ERROR.none, `No answer to a ping in ${KEEPALIVE_TIMEOUT_MS} ms`);
      if (this.#silentMs === KEEPALIVE_TIME_MS) this.output.ping(0, PING_PAYLOAD);
      this.allowance.tick();
      this.uploads.tick();
      for (const call of this.#calls.values()) call.tick(nowMs);
      this.#settle();
    });
  }

  /** Refuses new calls, and closes after the last open one. */
  drain(): void {
    if (this.isClosed || this.#drainedAtId !== null) return;
    this.#drainedAtId = this.#lastStreamId;
    this.output.goAway(this.#drainedAtId, ERROR.none, '');
    if (this.#calls.size === 0) this.close();
  }

  fail(code: number, why: string): void {
    if (this.isClosed) return;
    this.output.goAway(this.#drainedAtId ?? this.#lastStreamId, code, why);
    this.close();
  }

  /** Cancels the open calls. Idempotent. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    // Newest first, so that no waiting upload is admitted when an older one ends.
    for (const call of this.#calls.values().reverse()) call.close();
    this.#countBuffers();
    this.#port.onClosed(this);
    this.output.wake();
  }

  guard(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (error instanceof ConnectionError) this.fail(error.code, error.message);
      else {
        this.service.onBug(error);
        this.fail(ERROR.internal, 'The server failed; its log has the details');
      }
    }
  }

  resetStream(streamId: number, code: number): void {
    this.allowance.resetsLeft--;
    this.#lastResetId = Math.max(this.#lastResetId, streamId);
    this.output.word(FRAME.reset, streamId, code);
  }

  /** nginx closes its connection after the trailers, but first answers a ping. That tells its close from a break. */
  onAnswered(): void {
    if (this.#lastStreamId !== 1) return;
    this.#receipt = 'asked';
    this.output.ping(0, PING_PAYLOAD);
  }

  forget(streamId: number): void {
    this.#calls.delete(streamId);
    if (this.#drainedAtId !== null && this.#calls.size === 0) this.close();
  }

  /** Priorities, a client's GOAWAY and frames of unknown types count against the allowance, and are otherwise ignored. */
  #onFrame(frame: FrameReader): void {
    if (this.isClosed) throw new ConnectionError(ERROR.none, 'The connection is closed');
    this.#silentMs = 0;
    this.allowance.framesLeft--;
    this.allowance.check();
    const { type, streamId, bytes, from, to, isAck } = frame;
    if (type === FRAME.data) this.#onData(frame);
    else if (type === FRAME.headers) this.#onHeaders(frame);
    else if (type === FRAME.reset) this.#onReset(streamId, bytes.readUInt32BE(from));
    else if (type === FRAME.windowUpdate) this.#widen(streamId, bytes.readUInt32BE(from) & U31_MAX);
    else if (type === FRAME.settings && !isAck) this.#onSettings(frame);
    else if (type === FRAME.ping && !isAck) this.output.ping(FLAG.ack, bytes.subarray(from, to));
    else if (type === FRAME.ping) this.#onPong();
  }

  #onPong(): void {
    if (this.#receipt === 'asked') this.#receipt = 'given';
    this.uploads.onPong();
  }

  #onHeaders({ streamId, bytes, from, to, endsStream }: FrameReader): void {
    // Every block changes the table, also that of a stream that is refused.
    const fields = this.#hpack.decode(bytes, from, to);
    if (streamId % 2 === 0) throw broken('A stream id is even');
    if (streamId <= this.#lastStreamId) {
      const call = this.#calls.get(streamId);
      if (call !== undefined) call.receiveTrailers(endsStream && areValidTrailers(fields));
      else if (streamId > this.#lastResetId)
        throw new ConnectionError(ERROR.streamClosed, `Stream ${streamId} is closed`);
      return;
    }
    this.#lastStreamId = streamId;
    // This frame is already bounded by the limits on open calls and on resets.
    this.allowance.earnFrames(1);
    if (this.#drainedAtId !== null || this.#calls.size >= this.allowance.limits.callsMax)
      this.resetStream(streamId, ERROR.refusedStream);
    else if (!this.#head.read(fields)) this.resetStream(streamId, ERROR.protocol);
    else this.#open(streamId, endsStream);
  }

  #open(streamId: number, endsStream: boolean): void {
    const call = new Call(this, streamId, this.#head, this.nowMs);
    this.#calls.set(streamId, call);
    call.open(this.#head, endsStream, this.#holderOf(call), this.#port);
  }

  #holderOf(call: Call): Holder {
    const { metadata } = call;
    if (this.#last?.metadata === metadata) return this.#last;
    const user = this.#head.isGrpc ? this.service.userOf(call) : null;
    call.isUnauthenticated = user === null && this.#head.isGrpc;
    if (user === null) return { user: anonymousAt(this.peer) };
    if (this.allowance.isStranger) this.#authenticate(user);
    this.#last = { metadata, user };
    return this.#last;
  }

  #authenticate(user: string): void {
    this.user = user;
    this.#port.onAuthenticated(this);
    this.allowance.authenticate();
    this.uploads.share = this.#port.blockedUploads.lease({ user });
    this.output.settings([[SETTING.maxConcurrentStreams, this.allowance.limits.callsMax]]);
  }

  #onData(frame: FrameReader): void {
    const { streamId, sizeBytes } = frame;
    const call = this.#callOf(streamId);
    // The windows of the streams bound the memory. Holding this one back would let one stream stop the others.
    this.#receivedBytes += sizeBytes;
    if (this.#receivedBytes >= CONNECTION_WINDOW_BYTES / 4) {
      this.output.word(FRAME.windowUpdate, 0, this.#receivedBytes);
      this.#receivedBytes = 0;
    }
    if (call !== undefined) call.receive(frame);
    else if (streamId > this.#lastResetId) this.resetStream(streamId, ERROR.streamClosed);
    if (call?.inbox.isBorrowing) this.#borrowers.push(call);
  }

  #onReset(streamId: number, code: number): void {
    const call = this.#callOf(streamId);
    if (call === undefined) {
      // The reset has crossed the end of the answer.
      if (code === ERROR.cancel) this.service.onUnread(this.peer, streamId);
      return;
    }
    this.allowance.earnFrames(1);
    this.allowance.resetsLeft--;
    call.close();
  }

  #onSettings({ bytes, from, to }: FrameReader): void {
    let windowBytes = this.sender.initialStreamWindowBytes;
    for (let at = from; at < to; at += SETTING_BYTES) {
      const id = bytes.readUInt16BE(at);
      const value = bytes.readUInt32BE(at + SETTING_ID_BYTES);
      checkSetting(id, value);
      if (id === SETTING.initialWindowSize) windowBytes = value;
    }
    this.allowance.framesLeft -= (to - from) / SETTING_BYTES;
    this.output.frame(FRAME.settings, FLAG.ack, 0, 0);
    const changeBytes = windowBytes - this.sender.initialStreamWindowBytes;
    if (changeBytes === 0) return;
    this.sender.initialStreamWindowBytes = windowBytes;
    this.allowance.framesLeft -= Math.floor(this.#calls.size / CALLS_PER_FRAME);
    for (const call of this.#calls.values()) {
      call.sendWindowBytes += changeBytes;
      if (call.sendWindowBytes > U31_MAX) throw windowOverflow();
      this.sender.resume(call);
    }
  }

  #widen(streamId: number, incrementBytes: number): void {
    if (streamId === 0) {
      if (incrementBytes === 0) throw broken('A window grows by 0');
      this.sender.windowBytes += incrementBytes;
      if (this.sender.windowBytes > U31_MAX) throw windowOverflow();
      this.output.wake();
      return;
    }
    const call = this.#callOf(streamId);
    if (call === undefined) return;
    call.sendWindowBytes += incrementBytes;
    if (incrementBytes === 0) call.reset(ERROR.protocol);
    else if (call.sendWindowBytes > U31_MAX) call.reset(ERROR.flowControl);
    else this.sender.resume(call);
  }

  /** @returns undefined if the stream is closed. @throws ConnectionError if it was never opened */
  #callOf(streamId: number): Call | undefined {
    if (streamId % 2 === 1 && streamId <= this.#lastStreamId) return this.#calls.get(streamId);
    throw broken(`Stream ${streamId} is not open`);
  }

  #settle(): void {
    invariant(this.sender.windowBytes >= 0, "answers stay within the connection's window");
    invariant(this.#calls.size <= this.allowance.limits.callsMax, 'open calls are bounded');
    this.#countBuffers();
    this.allowance.check();
  }

  #countBuffers(): void {
    const inputBytes = this.#reader.heldBytes + this.#head.heldBytes;
    const sizeBytes = this.isClosed
      ? 0
      : inputBytes + this.output.bytes.length + this.#writingBytes;
    this.allowance.hold(sizeBytes - this.#bufferBytes);
    this.#bufferBytes = sizeBytes;
  }
}

function checkSetting(id: number, value: number): void {
  if (id === SETTING.initialWindowSize && value > U31_MAX) throw windowOverflow();
  const isFrameSize = value >= FRAME_PAYLOAD_BYTES_MAX && value <= FRAME_SIZE_SETTING_MAX;
  if ((id === SETTING.enablePush && value > 1) || (id === SETTING.maxFrameSize && !isFrameSize))
    throw broken(`Setting ${id} cannot be ${value}`);
}

function windowOverflow(): ConnectionError {
  return new ConnectionError(ERROR.flowControl, `A window exceeds ${U31_MAX} bytes`);
}
