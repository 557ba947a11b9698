/**
 * Cuts a client's bytes into frames, checks the form of each, and joins header blocks (RFC 9113, sections 3.4, 4 and 6).
 * A frame that lies within one chunk is not copied.
 */
import { Loan } from '../../base/loan.ts';
import {
  broken,
  ConnectionError,
  ERROR,
  excess,
  FLAG,
  FRAME,
  FRAME_HEAD_BYTES,
  FRAME_PAYLOAD_BYTES_MAX,
  HEAD_AT,
  NO_BYTES,
  PING_BYTES,
  PREFACE,
  SETTING_BYTES,
  U31_MAX,
  WORD_BYTES,
} from './frames.ts';
import { CONTINUATIONS_MAX, HEADERS_SIZE_BYTES_MAX } from './limits.ts';

const PRIORITY_BYTES = 5;
const LONG_HEADERS = `Headers take more than ${HEADERS_SIZE_BYTES_MAX} bytes or ${CONTINUATIONS_MAX} CONTINUATION frames`;

/** By type: whether the frame belongs to a stream (null: it may), and the sizes that its payload can have. */
const FORMS: Readonly<Record<number, readonly [boolean | null, (sizeBytes: number) => boolean]>> = {
  [FRAME.priority]: [true, (sizeBytes) => sizeBytes === PRIORITY_BYTES],
  [FRAME.reset]: [true, (sizeBytes) => sizeBytes === WORD_BYTES],
  [FRAME.settings]: [false, (sizeBytes) => sizeBytes % SETTING_BYTES === 0],
  [FRAME.ping]: [false, (sizeBytes) => sizeBytes === PING_BYTES],
  [FRAME.goAway]: [false, (sizeBytes) => sizeBytes >= 2 * WORD_BYTES],
  [FRAME.windowUpdate]: [null, (sizeBytes) => sizeBytes === WORD_BYTES],
};

/** During the callback, its members describe the frame. */
export class FrameReader {
  /** A header block is CONTINUATION until it is complete, and then HEADERS with the whole block as its payload. */
  type = 0;
  streamId = 0;
  /** The payload, without padding, lies between `from` and `to`. */
  bytes = NO_BYTES;
  from = 0;
  to = 0;
  /** With padding, as flow control counts it. */
  sizeBytes = 0;
  /** The bytes are reused when the callback returns. Only DATA can be lent. */
  isLent = false;
  endsStream = false;
  isAck = false;
  /** The preface and the first SETTINGS have arrived. */
  isGreeted = false;
  readonly #onFrame: (frame: FrameReader) => void;
  #prefaceAt = 0;
  /** The part of a frame that came before the end of a chunk. */
  #cut: Loan | null = null;
  /** The fragments of an unfinished header block. */
  #fragments: Buffer[] = [];
  #fragmentsBytes = 0;

  constructor(onFrame: (frame: FrameReader) => void) {
    this.#onFrame = onFrame;
  }

  get heldBytes(): number {
    return (this.#cut?.bytes.length ?? 0) + this.#fragmentsBytes;
  }

  /** @throws ConnectionError, after which the reader is unusable */
  read(chunk: Buffer): void {
    let at = 0;
    while (this.#prefaceAt < PREFACE.length && at < chunk.length) {
      if (chunk[at++] !== PREFACE[this.#prefaceAt++]) throw broken('This port speaks HTTP/2');
    }
    while (at < chunk.length) {
      const hasHead = this.#cut === null && chunk.length - at >= FRAME_HEAD_BYTES;
      const end = hasHead ? at + frameBytesAt(chunk, at) : chunk.length + 1;
      if (end <= chunk.length) this.#frame(chunk, at, end);
      at = end <= chunk.length ? end : at + this.#collect(chunk, at);
    }
    this.bytes = NO_BYTES;
  }

  /** @returns how many bytes it took */
  #collect(chunk: Buffer, at: number): number {
    this.#cut ??= new Loan(FRAME_HEAD_BYTES);
    const cut = this.#cut;
    const wholeBytes = () =>
      cut.length < FRAME_HEAD_BYTES ? FRAME_HEAD_BYTES : frameBytesAt(cut.bytes, 0);
    const takenBytes = Math.min(wholeBytes() - cut.length, chunk.length - at);
    const to = cut.extend(takenBytes);
    chunk.copy(cut.bytes, to, at, at + takenBytes);
    if (cut.length < wholeBytes()) return takenBytes;
    this.#cut = null;
    this.isLent = cut.bytes[HEAD_AT.type] === FRAME.data;
    this.#frame(this.isLent ? cut.bytes : Buffer.from(cut.used), 0, cut.length);
    this.isLent = false;
    cut.end();
    return takenBytes;
  }

  #frame(bytes: Buffer, at: number, end: number): void {
    const type = bytes[at + HEAD_AT.type]!;
    const flags = bytes[at + HEAD_AT.flags]!;
    const streamId = bytes.readUInt32BE(at + HEAD_AT.streamId) & U31_MAX;
    this.isAck = (flags & FLAG.ack) !== 0;
    if (!this.isGreeted && (type !== FRAME.settings || this.isAck))
      throw broken('The first frame must be SETTINGS');
    this.isGreeted = true;
    const isInBlock = this.#fragments.length > 0;
    if (isInBlock !== (type === FRAME.continuation) || (isInBlock && streamId !== this.streamId))
      throw broken('A header block must be one run of HEADERS and CONTINUATION frames');
    this.type = type;
    this.streamId = streamId;
    this.bytes = bytes;
    this.from = at + FRAME_HEAD_BYTES;
    this.to = end;
    this.sizeBytes = end - this.from;
    if (type === FRAME.data || type === FRAME.headers) this.#content(type, flags);
    else if (isInBlock) this.#fragment(flags);
    else this.#control(type);
    this.#onFrame(this);
  }

  #content(type: number, flags: number): void {
    if (this.streamId === 0) throw broken('DATA and HEADERS need a stream');
    this.endsStream = (flags & FLAG.endStream) !== 0;
    const isPadded = (flags & FLAG.padded) !== 0;
    const hasPriority = type === FRAME.headers && (flags & FLAG.priority) !== 0;
    if (this.sizeBytes < Number(isPadded) + (hasPriority ? PRIORITY_BYTES : 0)) throw wrongSize();
    if (isPadded) this.to -= this.bytes[this.from++]!;
    if (hasPriority) this.#skipPriority();
    if (this.from > this.to) throw broken('The padding is longer than its frame');
    if (type === FRAME.headers && (flags & FLAG.endHeaders) === 0) this.#fragment(flags);
  }

  #skipPriority(): void {
    if ((this.bytes.readUInt32BE(this.from) & U31_MAX) === this.streamId)
      throw broken('A stream depends on itself');
    this.from += PRIORITY_BYTES;
  }

  #fragment(flags: number): void {
    this.#fragmentsBytes += this.to - this.from;
    if (this.#fragments.length > CONTINUATIONS_MAX || this.#fragmentsBytes > HEADERS_SIZE_BYTES_MAX)
      throw excess(LONG_HEADERS);
    const fragment = Buffer.allocUnsafeSlow(this.to - this.from);
    this.bytes.copy(fragment, 0, this.from, this.to);
    this.#fragments.push(fragment);
    this.type = (flags & FLAG.endHeaders) === 0 ? FRAME.continuation : FRAME.headers;
    if (this.type === FRAME.continuation) return;
    this.bytes = Buffer.concat(this.#fragments.splice(0));
    this.from = 0;
    this.to = this.bytes.length;
    this.#fragmentsBytes = 0;
  }

  #control(type: number): void {
    if (type === FRAME.pushPromise) throw broken('A client cannot push');
    if (FORMS[type] === undefined) return;
    const [needsStream, fits] = FORMS[type];
    if (needsStream === (this.streamId === 0))
      throw broken('A frame is on the wrong kind of stream');
    const mustBeEmpty = type === FRAME.settings && this.isAck;
    if (mustBeEmpty ? this.sizeBytes > 0 : !fits(this.sizeBytes)) throw wrongSize();
    if (type === FRAME.priority) this.#skipPriority();
  }
}

function frameBytesAt(bytes: Buffer, at: number): number {
  const sizeBytes = bytes.readUIntBE(at, HEAD_AT.type);
  if (sizeBytes <= FRAME_PAYLOAD_BYTES_MAX) return FRAME_HEAD_BYTES + sizeBytes;
  const why = `A frame has ${sizeBytes} bytes; the limit is ${FRAME_PAYLOAD_BYTES_MAX}`;
  throw new ConnectionError(ERROR.frameSize, why);
}

function wrongSize(): ConnectionError {
  return new ConnectionError(ERROR.frameSize, 'A frame has the wrong size for its type');
}
