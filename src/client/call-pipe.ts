/**
 * Writes numbered calls or replies to a stream. Those that one event causes, or that arrive during a write, share a frame.
 * So a quiet stream has no delay and a busy one has few frames.
 */
import { nextTick } from 'node:process';
import { MIB } from '../base/sizes.ts';
import { encodeCallFrame, type NumberedBytes } from '../protocol/call-frames.ts';

/** A single larger call gets a frame of its own. */
const FRAME_SIZE_BYTES_MAX = MIB;
/** Bounds the backlog of a stalled socket: a few seconds of a busy node's traffic. */
const WAITING_SIZE_BYTES_MAX = 64 * MIB;

export class CallPipe {
  readonly #write: (frame: Buffer, onWritten: () => void) => void;
  #waiting: NumberedBytes[] = [];
  #waitingSizeBytes = 0;
  #isWriting = false;

  /** @param write calls back when the socket has taken the frame; never after the stream has ended */
  constructor(write: (frame: Buffer, onWritten: () => void) => void) {
    this.#write = write;
  }

  /** Check this before pushing a call. Replies need no bound of their own: there are no more of them than calls. */
  get isFull(): boolean {
    return this.#waitingSizeBytes >= WAITING_SIZE_BYTES_MAX;
  }

  push(part: NumberedBytes): void {
    this.#waiting.push(part);
    this.#waitingSizeBytes += part.bytes.length;
    if (this.#isWriting) return;
    this.#isWriting = true;
    nextTick(() => this.#writeNext());
  }

  #writeNext(): void {
    let sizeBytes = 0;
    const isOver = ({ bytes }: NumberedBytes, at: number): boolean => {
      sizeBytes += bytes.length;
      return at > 0 && sizeBytes > FRAME_SIZE_BYTES_MAX;
    };
    const end = this.#waiting.findIndex(isOver);
    const parts = end === -1 ? this.#waiting : this.#waiting.slice(0, end);
    this.#waiting = end === -1 ? [] : this.#waiting.slice(end);
    for (const { bytes } of parts) this.#waitingSizeBytes -= bytes.length;
    this.#isWriting = true;
    this.#write(encodeCallFrame(parts), () => {
      this.#isWriting = false;
      if (this.#waiting.length > 0) this.#writeNext();
    });
  }
}
