/**
 * One connection of the classic protocol. Requests are served concurrently, and each answer is sent when it is ready.
 * Both ends may send requests.
 *
 * Not here: what a request means, and when a silent connection ends.
 */

import { nextTick } from 'node:process';
import type { Duplex } from 'node:stream';
import { viewOf } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import { bytesOfRange, type FrameRange } from '../base/frame-splitter.ts';
import type { Holder } from '../base/shares.ts';
import { PROTOCOL_VERSION, RESPONSE_CODE } from '../protocol/remoting/codes.ts';
import {
  decodeFrame,
  type ExtFields,
  encodeFrames,
  type Frame,
  FrameReader,
  type HeaderForm,
} from '../protocol/remoting/frame.ts';
import { FRAME_LIMITS } from '../protocol/remoting/limits.ts';
import type { FrameHolder, FramePort } from './frame-port.ts';

export interface FrameAnswer {
  readonly code: number;
  readonly remark: string | null;
  readonly fields: ExtFields;
  readonly body: Uint8Array;
  /** It is not written, so that the request times out and the connection stays. */
  readonly isWithheld?: boolean;
}

export interface FrameConnectionOptions {
  /** Resolves to null to cut the connection without an answer. Never rejects. */
  readonly answer: (request: Frame) => Promise<FrameAnswer | null>;
  /** Sees each frame first. It must pass one that it keeps to `serveFrame` later, or answer it with `settleTaken`. */
  readonly defer?: (frame: FrameRange, view: DataView, nowMs: number) => boolean;
  /**
   * Sees each frame that is served, with a view of all `bytes` of its span. A JSON request that it takes must be ended with
   * `settleTaken` or `handBack`.
   */
  readonly take?: (frame: FrameRange, view: DataView) => boolean;
  /** Reading pauses at this many unanswered requests, and while the other end does not read. */
  readonly openMax: number;
  readonly port: FramePort;
  /** To whose shares the connection counts at the moment. */
  readonly holder: () => Holder;
  /** Like `answer`, for a request beyond those shares. @param isServed it was, but its answer has no room */
  readonly refuse: (request: Frame, why: string, isServed: boolean) => Promise<FrameAnswer | null>;
  readonly onClose: () => void;
}

const SELF = { language: 'OTHER', version: PROTOCOL_VERSION } as const;
const NOTHING = new Uint8Array(0);
/** Remarks may quote what a client sent. */
const REMARK_LENGTH_MAX = 2_000;
const BODY_SIZE_BYTES_MAX = FRAME_LIMITS.sizeBytesMax - FRAME_LIMITS.headerSizeBytesMax;
/** What a one-way request counts besides its body. Unlike answers, they go on while reading is paused. */
const NOTICE_BYTES = 512;
/** While connections wait for the scheduler, one reads this much at a time. A whole chunk can be hundreds of requests. */
const SLICE_BYTES = 4_096;
const OPAQUE_MAX = 2 ** 31 - 1;

export class FrameConnection implements FrameHolder {
  /** The size of the incomplete frame. */
  heldBytes = 0;
  readonly #stream: Duplex;
  readonly #options: FrameConnectionOptions;
  #reader = new FrameReader();
  /** Header form of the last request. Answers use it, because some clients read only one form. */
  #form: HeaderForm = 'json';
  #openCount = 0;
  #lastOpaque = 0;
  /** Requests of this end that await a response, by opaque. Most connections never have any. */
  #awaited: Map<number, (response: Frame) => void> | null = null;
  /** Frames that are written together at the end of this turn, since one commit usually answers many requests. */
  #outgoing: Frame[] = [];
  /** The bodies among them, which count until the socket has taken them. */
  #unsent: (readonly [Holder, number])[] = [];

  constructor(stream: Duplex, options: FrameConnectionOptions) {
    this.#stream = stream;
    this.#options = options;
    stream.on('data', (chunk: Buffer) => this.#onData(chunk));
    stream.on('drain', () => this.#goOn());
    stream.on('end', () => stream.destroy());
    // `close` follows each error; without a listener the error would end the process.
    stream.on('error', () => {});
    stream.once('close', () => {
      this.#dropInput();
      if (isScheduled(stream)) options.port.scheduler.runUnlessLate(options.onClose);
      else options.onClose();
    });
  }

  get openCount(): number {
    return this.#openCount;
  }

  get user(): string {
    return this.#options.holder().user;
  }

  shed(): void {
    this.#stream.destroy();
    this.#dropInput();
  }

  /** This object outlives its socket, and no limit counts an incomplete frame after that. */
  #dropInput(): void {
    this.#reader = new FrameReader();
    this.#hold(0);
  }

  /** Sends a one-way request to the client. @returns false if too much is unread */
  notify(code: number, fields: ExtFields, body: Uint8Array = NOTHING): boolean {
    if (this.#countUnsent(body.length + NOTICE_BYTES) !== null) return false;
    this.#send(code, fields, body, true);
    return true;
  }

  /** @returns the client's response; null if the signal is aborted first */
  request(
    code: number,
    fields: ExtFields,
    body: Uint8Array,
    signal: AbortSignal,
  ): Promise<Frame | null> {
    if (signal.aborted) return Promise.resolve(null);
    const opaque = this.#send(code, fields, body, false);
    return new Promise((resolve) => {
      const giveUp = (): void => settle(null);
      const settle = (response: Frame | null): void => {
        this.#awaited?.delete(opaque);
        signal.removeEventListener('abort', giveUp);
        resolve(response);
      };
      signal.addEventListener('abort', giveUp);
      this.#awaited ??= new Map();
      this.#awaited.set(opaque, settle);
    });
  }

  /** @returns the opaque of the request */
  #send(code: number, fields: ExtFields, body: Uint8Array, isOneway: boolean): number {
    this.#lastOpaque = (this.#lastOpaque + 1) % OPAQUE_MAX;
    const direction = { isResponse: false, isOneway, opaque: this.#lastOpaque };
    this.#write({ ...direction, ...SELF, form: this.#form, code, remark: null, fields, body });
    return this.#lastOpaque;
  }

  /** The other end sees a broken connection at once, and not an orderly end that it may overlook. */
  cut(): void {
    this.#flush();
    const stream: Duplex & { resetAndDestroy?: () => void } = this.#stream;
    // A TLS socket has the method too, but it throws there.
    if (stream.resetAndDestroy === undefined || 'encrypted' in stream) stream.destroy();
    else stream.resetAndDestroy();
  }

  /** Ends the connection after the answers that have been given. */
  end(): void {
    this.#flush();
    this.#stream.end();
  }

  /** @param answers whole frames, for those requests that await an answer */
  settleTaken(requestCount: number, answers: Uint8Array): void {
    this.#openCount -= requestCount;
    if (answers.length > 0 && this.#stream.writable) this.#stream.write(answers);
    if (this.#stream.writableNeedDrain) this.#stream.pause();
    this.#goOn();
  }

  /** Lets deferred requests pause the reading. @param count negative to end that */
  countAsOpen(count: number): void {
    this.#openCount += count;
    if (count < 0) this.#goOn();
  }

  /** @returns false if the frame is corrupt */
  serveFrame(span: FrameRange, view: DataView): boolean {
    if (this.#options.take?.(span, view) === true) {
      this.#form = 'json';
      this.#openCount++;
      return true;
    }
    const frame = this.#unlessCorrupt(() => decodeFrame(bytesOfRange(span)));
    if (frame === null) return false;
    if (frame.isResponse) this.#awaited?.get(frame.opaque)?.(frame);
    else this.#admit(frame, span.to - span.from);
    return true;
  }

  /** Decodes a request that was taken, and serves it like any other or with the given function. */
  handBack(frame: FrameRange, answer = this.#options.answer): void {
    this.#openCount--;
    this.#serve(decodeFrame(bytesOfRange(frame)), answer);
  }

  #onData(chunk: Buffer): void {
    const { clock, scheduler } = this.#options.port;
    const stream = this.#stream;
    const sliceBytes = scheduler.isContended ? SLICE_BYTES : chunk.length;
    for (let at = 0; at < chunk.length && !stream.destroyed; at += sliceBytes) {
      const rest = at === 0 ? chunk : chunk.subarray(at);
      const nowMs = clock.monotonicMs();
      if (isScheduled(stream) && scheduler.defers(stream, rest, nowMs, this.user)) return;
      this.#read(rest.length <= sliceBytes ? rest : rest.subarray(0, sliceBytes), nowMs);
    }
  }

  #read(piece: Buffer, nowMs: number): void {
    const frames = this.#unlessCorrupt(() => this.#reader.split(piece)) ?? [];
    this.#hold(this.#stream.destroyed ? 0 : this.#reader.heldBytes);
    const view = viewOf(piece);
    for (const span of frames) {
      const own = span.bytes === piece ? view : viewOf(span.bytes);
      if (this.#options.defer?.(span, own, nowMs) !== true && !this.serveFrame(span, own)) return;
    }
    if (this.#openCount >= this.#options.openMax) this.#stream.pause();
  }

  #hold(sizeBytes: number): void {
    const byBytes = sizeBytes - this.heldBytes;
    this.heldBytes = sizeBytes;
    if (byBytes !== 0) this.#options.port.onHeld(this, byBytes);
  }

  /** @returns null if nothing that follows can be read, and the connection has been ended */
  #unlessCorrupt<T>(read: () => T): T | null {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.#stream.destroy();
      return null;
    }
  }

  #admit(frame: Frame, sizeBytes: number): void {
    const { answer, port, refuse } = this.#options;
    const holder = this.#options.holder();
    const tooMany = port.requests.take(holder);
    const why = tooMany ?? port.bytes.take(holder, sizeBytes);
    if (why === null) {
      this.#serve(frame, answer, () => {
        port.requests.give(holder);
        port.bytes.give(holder, sizeBytes);
      });
      return;
    }
    if (tooMany === null) port.requests.give(holder);
    this.#serve(frame, (request) => refuse(request, why, false));
  }

  #serve(frame: Frame, answerTo: FrameConnectionOptions['answer'], onServed?: () => void): void {
    this.#form = frame.form;
    this.#openCount++;
    void answerTo(frame).then((answer) => {
      onServed?.();
      this.#answer(frame, answer);
    });
  }

  /** Must be followed by a write. @returns the refusal */
  #countUnsent(sizeBytes: number): string | null {
    if (sizeBytes === 0) return null;
    const holder = this.#options.holder();
    const refusal = this.#options.port.bytes.take(holder, sizeBytes);
    if (refusal === null) this.#unsent.push([holder, sizeBytes]);
    return refusal;
  }

  #answer(request: Frame, given: FrameAnswer | null): void {
    const { form, opaque, isOneway } = request;
    const answer = given && withinLimits(given);
    const why = answer === null || isOneway ? null : this.#countUnsent(answer.body.length);
    if (why !== null) {
      // A refusal has no body.
      void this.#options
        .refuse(request, why, true)
        .then((refusal) => this.#answer(request, refusal));
      return;
    }
    this.#openCount--;
    if (answer === null) this.cut();
    else if (!isOneway && answer.isWithheld !== true) {
      const { code, remark, fields, body } = answer;
      const { language, version } = SELF;
      // One literal: V8 makes several objects of one with spreads.
      // biome-ignore format: it is one frame
      this.#write({
        form, code, opaque, isResponse: true, isOneway: false, language, version, remark, fields, body,
      });
    }
    this.#goOn();
  }

  #write(frame: Frame): void {
    if (this.#outgoing.length === 0) nextTick(() => this.#flush());
    this.#outgoing.push(frame);
  }

  #flush(): void {
    const frames = this.#outgoing;
    if (frames.length === 0) return;
    this.#outgoing = [];
    const unsent = this.#unsent;
    this.#unsent = [];
    const release = (): void => {
      for (const [holder, sizeBytes] of unsent.splice(0))
        this.#options.port.bytes.give(holder, sizeBytes);
    };
    if (!this.#stream.writable) {
      release();
      return;
    }
    this.#stream.cork();
    const pieces = encodeFrames(frames);
    const releasingAt = unsent.length === 0 ? -1 : pieces.length - 1;
    for (const [at, piece] of pieces.entries())
      this.#stream.write(piece, at === releasingAt ? release : undefined);
    this.#stream.uncork();
    if (this.#stream.writableNeedDrain) this.#stream.pause();
  }

  #goOn(): void {
    const isFull = this.#openCount >= this.#options.openMax || this.#stream.writableNeedDrain;
    if (!isFull && this.#stream.isPaused()) this.#stream.resume();
  }
}

/** Only sockets are served ahead of the timers. */
function isScheduled(stream: Duplex): boolean {
  return 'remoteAddress' in stream;
}

function withinLimits(answer: FrameAnswer): FrameAnswer {
  const { body, remark } = answer;
  if (body.length > BODY_SIZE_BYTES_MAX) {
    const why = `The answer has ${body.length} bytes, a frame holds ${BODY_SIZE_BYTES_MAX}. Ask for less.`;
    return { code: RESPONSE_CODE.systemError, remark: why, fields: new Map(), body: NOTHING };
  }
  if (remark === null || remark.length <= REMARK_LENGTH_MAX) return answer;
  return { ...answer, remark: `${remark.slice(0, REMARK_LENGTH_MAX)}...` };
}
