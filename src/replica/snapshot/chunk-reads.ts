/**
 * Reads the chunks of one transfer ahead, so that a distant link is not idle for a round trip after each.
 *
 * The window starts at one chunk, grows with each quick answer and halves with each slow one. A fixed window would make
 * all chunks share a narrow link until they time out, where one at a time gets through.
 */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../io/clock.ts';
import { CHUNKS_AHEAD_MAX, QUICK_CHUNK_MS_MAX } from './limits.ts';
import type { Answer } from './snapshot-port.ts';

export interface ChunkReadsOptions {
  readonly clock: Clock;
  readonly read: (number: number) => Promise<Answer<Uint8Array>>;
  readonly firstNumber: number;
  readonly chunkCount: number;
}

export class ChunkReads {
  readonly #options: ChunkReadsOptions;
  /** The open reads, in the order of their chunk numbers. */
  readonly #open: Promise<Answer<Uint8Array>>[] = [];
  #nextNumber: number;
  #windowCount = 1;

  constructor(options: ChunkReadsOptions) {
    this.#options = options;
    this.#nextNumber = options.firstNumber;
  }

  /** Requires that a chunk is left. */
  next(): Promise<Answer<Uint8Array>> {
    while (this.#open.length < this.#windowCount && this.#nextNumber < this.#options.chunkCount) {
      this.#open.push(this.#read(this.#nextNumber++));
    }
    const oldest = this.#open.shift();
    assert(oldest !== undefined, 'a chunk is left');
    return oldest;
  }

  /** Resolves when no read is open. Their chunks are dropped. */
  async close(): Promise<void> {
    await Promise.all(this.#open.splice(0));
  }

  async #read(number: number): Promise<Answer<Uint8Array>> {
    const { clock, read } = this.#options;
    const sinceMs = clock.monotonicMs();
    const answer = await read(number);
    const isQuick = clock.monotonicMs() - sinceMs <= QUICK_CHUNK_MS_MAX;
    this.#windowCount = isQuick
      ? Math.min(this.#windowCount + 1, CHUNKS_AHEAD_MAX)
      : Math.ceil(this.#windowCount / 2);
    return answer;
  }
}
