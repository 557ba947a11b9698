/**
 * Flow control of answers (RFC 9113, section 6.9). A message that fits the windows and the output goes straight into the
 * connection's buffer. Any other waits in its stream, and the streams then are served round-robin, one frame each.
 */
import { Loan } from '../../base/loan.ts';
import type { Allowance } from './allowance.ts';
import type { FrameWriter } from './frame-writer.ts';
import { FRAME, FRAME_PAYLOAD_BYTES_MAX, INITIAL_WINDOW_BYTES, invariant } from './frames.ts';
import { MESSAGE_FLAG, PREFIX_BYTES } from './inbox.ts';
import {
  BYTES_PER_FRAME,
  FRAMES_PER_MESSAGE,
  OUTPUT_BYTES_MAX,
  UNSENT_BYTES_MAX,
} from './limits.ts';
import { COPIED_BYTES_MAX } from './service.ts';

export interface SendingStream {
  readonly id: number;
  /** Negative after the client has lowered its initial window. */
  sendWindowBytes: number;
  unsent: Uint8Array[] | null;
  unsentBytes: number;
  /** Total size added to `unsent`. A piece stays in memory until its last byte is sent, so it counts until then. */
  queuedBytes: number;
  onPartSent(sizeBytes: number): void;
  /** The last waiting byte is in the output. */
  onSent(): void;
}

export class Sender {
  windowBytes = INITIAL_WINDOW_BYTES;
  initialStreamWindowBytes = INITIAL_WINDOW_BYTES;
  readonly #output: FrameWriter;
  readonly #allowance: Allowance;
  /** Streams with unsent bytes, except those that are known to wait for their own window. */
  readonly #ready = new Set<SendingStream>();
  /** The memory of what `sendBytes` has left unsent. */
  readonly #loans = new Map<SendingStream, Loan>();
  #queuedBytes = 0;

  constructor(output: FrameWriter, allowance: Allowance) {
    this.#output = output;
    this.#allowance = allowance;
  }

  get isFarBehind(): boolean {
    const sizeBytesMax = this.#allowance.isPortCrowded ? OUTPUT_BYTES_MAX : UNSENT_BYTES_MAX;
    return this.#queuedBytes > sizeBytesMax;
  }

  sendMessage(stream: SendingStream, message: Uint8Array): void {
    this.#allowance.earnFrames(FRAMES_PER_MESSAGE);
    const sizeBytes = PREFIX_BYTES + message.length;
    if (stream.unsent === null && sizeBytes <= this.#roomFor(stream)) {
      const at = this.#beginFrame(stream, sizeBytes);
      const { bytes } = this.#output;
      bytes[at] = MESSAGE_FLAG.plain;
      bytes.set(message, bytes.writeUInt32BE(message.length, at + 1));
      return;
    }
    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix.writeUInt32BE(message.length, 1);
    this.enqueue(stream, prefix);
    this.enqueue(stream, message);
  }

  /** Sends what fits in full frames at once, and keeps a copy of the rest. */
  sendBytes(stream: SendingStream, bytes: Uint8Array): void {
    for (let from = 0; from < bytes.length;) {
      const sizeBytes = Math.min(bytes.length - from, this.#roomFor(stream));
      if (stream.unsent !== null || sizeBytes <= 0) {
        const rest = new Loan(bytes.length - from);
        rest.bytes.set(bytes.subarray(from), rest.extend(bytes.length - from));
        this.#loans.set(stream, rest);
        this.#count(stream, rest.bytes.length - rest.length);
        this.enqueue(stream, rest.used);
        return;
      }
      const at = this.#beginFrame(stream, sizeBytes);
      this.#output.bytes.set(bytes.subarray(from, from + sizeBytes), at);
      from += sizeBytes;
    }
  }

  enqueue(stream: SendingStream, bytes: Uint8Array): void {
    stream.unsent ??= [];
    // A part of Node's pool of buffers would keep the whole pool alive.
    const isBorrowed = bytes.length <= COPIED_BYTES_MAX || bytes.length < Buffer.poolSize;
    stream.unsent.push(isBorrowed ? new Uint8Array(bytes) : bytes);
    stream.unsentBytes += bytes.length;
    this.#count(stream, bytes.length);
    this.resume(stream);
  }

  /** Call it when the stream's window has grown. */
  resume(stream: SendingStream): void {
    if (stream.unsent === null) return;
    this.#ready.add(stream);
    this.#output.wake();
  }

  drop(stream: SendingStream): void {
    if (stream.unsent === null) return;
    stream.unsent = null;
    stream.unsentBytes = 0;
    this.#count(stream, -stream.queuedBytes);
    this.#ready.delete(stream);
    this.#loans.get(stream)?.end();
    this.#loans.delete(stream);
  }

  /** Moves waiting bytes into the output, as far as the windows allow. */
  fill(): void {
    if (this.#ready.size === 0) return;
    for (const stream of this.#ready) {
      if (this.windowBytes <= 0 || this.#output.sizeBytes >= OUTPUT_BYTES_MAX) return;
      this.#ready.delete(stream);
      if (stream.sendWindowBytes <= 0) continue;
      this.#sendFrame(stream, Math.min(stream.unsentBytes, this.#roomFor(stream)));
      if (stream.unsentBytes > 0) this.#ready.add(stream);
      else {
        this.drop(stream);
        stream.onSent();
      }
    }
  }

  #sendFrame(stream: SendingStream, sizeBytes: number): void {
    const { unsent } = stream;
    invariant(unsent !== null && sizeBytes > 0, 'a stream that is served has bytes and room');
    let at = this.#beginFrame(stream, sizeBytes);
    for (const end = at + sizeBytes; at < end;) {
      const piece = unsent[0]!;
      const part = piece.length <= end - at ? piece : piece.subarray(0, end - at);
      this.#output.bytes.set(part, at);
      at += part.length;
      if (part === piece) unsent.shift();
      else unsent[0] = piece.subarray(part.length);
    }
    stream.unsentBytes -= sizeBytes;
    stream.onPartSent(sizeBytes);
  }

  #roomFor(stream: SendingStream): number {
    if (this.#output.sizeBytes >= OUTPUT_BYTES_MAX) return 0;
    return Math.min(FRAME_PAYLOAD_BYTES_MAX, this.windowBytes, stream.sendWindowBytes);
  }

  #beginFrame(stream: SendingStream, sizeBytes: number): number {
    this.windowBytes -= sizeBytes;
    stream.sendWindowBytes -= sizeBytes;
    this.#allowance.earnFrames(sizeBytes / BYTES_PER_FRAME);
    return this.#output.frame(FRAME.data, 0, stream.id, sizeBytes);
  }

  #count(stream: SendingStream, sizeBytes: number): void {
    stream.queuedBytes += sizeBytes;
    this.#queuedBytes += sizeBytes;
    this.#allowance.hold(sizeBytes);
  }
}
