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

export interface FrameAnswer {
  readonly code: number;
  readonly remark: string | null;
  readonly fields: ExtFields;
  readonly body: Uint8Array;
}

/** Limits the memory of incomplete frames on all connections together, since each could have the maximum size. */
export class ReadBudget {
  readonly #sizeBytesMax: number;
  #heldBytes = 0;

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax;
  }

  /** @returns whether the budget has room for the change */
  change(byBytes: number): boolean {
    this.#heldBytes += byBytes;
    return byBytes <= 0 || this.#heldBytes <= this.#sizeBytesMax;
  }
}

export interface FrameConnectionOptions {
  /** Resolves to null to cut the connection without an answer. Never rejects. */
  readonly answer: (request: Frame) => Promise<FrameAnswer | null>;
  /**
   * Sees each frame first, with a view of all `bytes` of its span. A JSON request that it takes must be ended with
   * `settleTaken` or `handBack`.
   */
  readonly take?: (frame: FrameRange, view: DataView) => boolean;
  /** Reading pauses at this many unanswered requests, and while the other end does not read. */
  readonly openMax: number;
  readonly budget: ReadBudget;
  readonly onClose: () => void;
}

const SELF = { language: 'OTHER', version: PROTOCOL_VERSION } as const;
const NOTHING = new Uint8Array(0);
/** Remarks may quote what a client sent. */
const REMARK_LENGTH_MAX = 2_000;
const BODY_SIZE_BYTES_MAX = FRAME_LIMITS.sizeBytesMax - FRAME_LIMITS.headerSizeBytesMax;
const OPAQUE_MAX = 2 ** 31 - 1;

export class FrameConnection {
  readonly #stream: Duplex;
  readonly #options: FrameConnectionOptions;
  readonly #reader = new FrameReader();
  /** Header form of the last request. Answers use it, because some clients read only one form. */
  #form: HeaderForm = 'json';
  #openCount = 0;
  #heldBytes = 0;
  #lastOpaque = 0;
  /** Requests of this end that await a response, by opaque. Most connections never have any. */
  #awaited: Map<number, (response: Frame) => void> | null = null;
  /** Frames that are written together at the end of this turn, since one commit usually answers many requests. */
  #outgoing: Frame[] = [];

  constructor(stream: Duplex, options: FrameConnectionOptions) {
    this.#stream = stream;
    this.#options = options;
    stream.on('data', (piece: Buffer) => this.#read(piece));
    stream.on('drain', () => this.#goOn());
    stream.on('end', () => stream.destroy());
    // `close` follows each error; without a listener the error would end the process.
    stream.on('error', () => {});
    stream.once('close', () => {
      options.budget.change(-this.#heldBytes);
      this.#heldBytes = 0;
      options.onClose();
    });
  }

  get openCount(): number {
    return this.#openCount;
  }

  /** Sends a one-way request to the client. */
  notify(code: number, fields: ExtFields, body: Uint8Array = NOTHING): void {
    this.#send(code, fields, body, true);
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

  /** Decodes a request that was taken, and serves it like any other or with the given function. */
  handBack(frame: FrameRange, answer = this.#options.answer): void {
    this.#openCount--;
    this.#receive(decodeFrame(bytesOfRange(frame)), answer);
  }

  #read(piece: Buffer): void {
    const frames = this.#unlessCorrupt(() => this.#reader.split(piece)) ?? [];
    const grownBytes = this.#reader.heldBytes - this.#heldBytes;
    this.#heldBytes += grownBytes;
    if (!this.#options.budget.change(grownBytes)) this.#stream.destroy();
    const view = viewOf(piece);
    for (const span of frames) {
      if (this.#options.take?.(span, span.bytes === piece ? view : viewOf(span.bytes)) === true) {
        this.#form = 'json';
        this.#openCount++;
        continue;
      }
      const frame = this.#unlessCorrupt(() => decodeFrame(bytesOfRange(span)));
      if (frame === null) return;
      this.#receive(frame, this.#options.answer);
    }
    if (this.#openCount >= this.#options.openMax) this.#stream.pause();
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

  #receive(frame: Frame, answerTo: FrameConnectionOptions['answer']): void {
    if (frame.isResponse) {
      this.#awaited?.get(frame.opaque)?.(frame);
      return;
    }
    this.#form = frame.form;
    this.#openCount++;
    void answerTo(frame).then((answer) => this.#answer(frame, answer));
  }

  #answer({ form, opaque, isOneway }: Frame, answer: FrameAnswer | null): void {
    this.#openCount--;
    if (answer === null) this.cut();
    else if (!isOneway) {
      const { code, remark, fields, body } = withinLimits(answer);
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
    if (!this.#stream.writable) return;
    this.#stream.cork();
    for (const piece of encodeFrames(frames)) this.#stream.write(piece);
    this.#stream.uncork();
    if (this.#stream.writableNeedDrain) this.#stream.pause();
  }

  #goOn(): void {
    const isFull = this.#openCount >= this.#options.openMax || this.#stream.writableNeedDrain;
    if (!isFull && this.#stream.isPaused()) this.#stream.resume();
  }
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
