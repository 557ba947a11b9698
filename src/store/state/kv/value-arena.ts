/**
 * Reused memory for the large values of one commit. In buffers of their own they would wait long enough to reach V8's old
 * generation, which frees dead buffers only after tens of MiB have gathered.
 */
import { KIB, MIB } from '../../../base/sizes.ts';

/** Smaller values share the blocks of a RowWriter, and are read too often to be copied for each read. */
export const ARENA_VALUE_SIZE_BYTES_MIN = KIB;
/** A value that does not fit stays in its own buffer. Only the used part of the arena is resident. */
export const ARENA_SIZE_BYTES = 8 * MIB;
/** The initial size, until a commit needs more. V8 counts untouched memory too when it schedules a full collection. */
const FIRST_SIZE_BYTES = 64 * KIB;

export class ValueArena {
  #memory: ArrayBufferLike | null = null;
  #sizeBytes = FIRST_SIZE_BYTES;
  #usedBytes = 0;
  #hasOverflowed = false;

  /** @returns the same bytes, valid until `clear` */
  keep(value: Uint8Array): Uint8Array {
    const { length } = value;
    if (length < ARENA_VALUE_SIZE_BYTES_MIN) return value;
    if (this.#usedBytes + length > this.#sizeBytes) {
      this.#hasOverflowed = true;
      return value;
    }
    this.#memory ??= Buffer.allocUnsafeSlow(this.#sizeBytes).buffer;
    const kept = new Uint8Array(this.#memory, this.#usedBytes, length);
    kept.set(value);
    this.#usedBytes += length;
    return kept;
  }

  /** @returns the same bytes, valid after `clear` too */
  lasting(value: Uint8Array): Uint8Array {
    const isKept = value.length >= ARENA_VALUE_SIZE_BYTES_MIN && value.buffer === this.#memory;
    return isKept ? value.slice() : value;
  }

  clear(): void {
    this.#usedBytes = 0;
    if (!this.#hasOverflowed || this.#sizeBytes === ARENA_SIZE_BYTES) return;
    this.#sizeBytes = ARENA_SIZE_BYTES;
    this.#memory = null;
  }
}
