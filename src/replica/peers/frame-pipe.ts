/**
 * Queues the frames that a socket does not take at once, bounded in bytes. A queued frame is never dropped alone,
 * because the gap in sequence numbers would break the stream.
 */
import { totalSizeBytes } from '../../base/bytes.ts';
import { OUTBOUND_SIZE_BYTES_MAX } from '../limits.ts';

type Pieces = readonly Uint8Array[];

export class FramePipe {
  /** Hands a frame to the socket; false: it is full now. */
  readonly #write: (frame: Pieces) => boolean;
  #waiting: Pieces[] = [];
  #waitingSizeBytes = 0;
  #blocked = false;

  constructor(write: (frame: Pieces) => boolean) {
    this.#write = write;
  }

  /** Ask before encoding a frame: its sequence number commits us to sending it. */
  hasRoomFor(sizeBytes: number): boolean {
    return this.#waitingSizeBytes + sizeBytes <= OUTBOUND_SIZE_BYTES_MAX;
  }

  push(frame: Pieces): void {
    if (!this.#blocked) {
      this.#blocked = !this.#write(frame);
      return;
    }
    this.#waiting.push(frame);
    this.#waitingSizeBytes += totalSizeBytes(frame);
  }

  /** The socket takes frames again. */
  drain(): void {
    this.#blocked = false;
    let written = 0;
    while (written < this.#waiting.length && !this.#blocked) {
      const frame = this.#waiting[written]!; // written < length
      this.#blocked = !this.#write(frame);
      this.#waitingSizeBytes -= totalSizeBytes(frame);
      written++;
    }
    this.#waiting = this.#waiting.slice(written);
  }
}
