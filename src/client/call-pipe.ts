/**
 * Writes numbered calls or replies to a stream. Those that one event causes, or that arrive during a write, share a frame.
 * So a quiet stream has no delay and a busy one has few frames.
 */
import { nextTick } from 'node:process';
import { Loan } from '../base/loan.ts';
import { MIB } from '../base/sizes.ts';
import {
  appendToCallFrame,
  CALL_HEADER_SIZE_BYTES,
  type NumberedBytes,
} from '../protocol/call-frames.ts';

/** A single larger call gets a frame of its own. */
const FRAME_SIZE_BYTES_MAX = MIB;
/** Bounds the backlog of a stalled socket: a few seconds of a busy node's traffic. */
const WAITING_SIZE_BYTES_MAX = 64 * MIB;

export class CallPipe {
  readonly #write: (frame: Buffer, onWritten: () => void) => void;
  /** The pipe owns a frame until the socket has taken it. */
  readonly #waiting: Loan[] = [];
  #waitingSizeBytes = 0;
  #isWriting = false;

  /** @param write calls back when nothing reads the frame any more; never after the stream has ended */
  constructor(write: (frame: Buffer, onWritten: () => void) => void) {
    this.#write = write;
  }

  /** Check this before pushing a call. Replies need no bound of their own: there are no more of them than calls. */
  get isFull(): boolean {
    return this.#waitingSizeBytes >= WAITING_SIZE_BYTES_MAX;
  }

  /** Copies the bytes at once. */
  push(part: NumberedBytes): void {
    const sizeBytes = part.bytes.length;
    let frame = this.#waiting.at(-1);
    if (frame === undefined || frame.length + sizeBytes > FRAME_SIZE_BYTES_MAX) {
      frame = new Loan(CALL_HEADER_SIZE_BYTES + sizeBytes);
      this.#waiting.push(frame);
    }
    appendToCallFrame(frame, part);
    this.#waitingSizeBytes += CALL_HEADER_SIZE_BYTES + sizeBytes;
    if (this.#isWriting) return;
    this.#isWriting = true;
    nextTick(this.#writeNext);
  }

  readonly #writeNext = (): void => {
    const frame = this.#waiting.shift();
    this.#isWriting = frame !== undefined;
    if (frame === undefined) return;
    this.#waitingSizeBytes -= frame.length;
    this.#write(frame.bytes.subarray(0, frame.length), () => {
      frame.end();
      this.#writeNext();
    });
  };
}
