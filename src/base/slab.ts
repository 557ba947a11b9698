/**
 * Hands out successive parts of larger buffers, because `malloc` needs microseconds for each one in a fragmented heap.
 *
 * Danger: a part keeps its whole buffer alive. Use a slab only for bytes that are soon dropped, whatever a client does.
 */
export class Slab {
  readonly #sizeBytes: number;
  #buffer: ArrayBufferLike = new ArrayBuffer(0);
  #freeBytes = 0;

  constructor(sizeBytes: number) {
    this.#sizeBytes = sizeBytes;
  }

  /** The bytes are not cleared. */
  take(sizeBytes: number): Uint8Array {
    if (2 * sizeBytes > this.#sizeBytes) return unclearedBytes(sizeBytes);
    if (sizeBytes > this.#freeBytes) {
      this.#buffer = unclearedBytes(this.#sizeBytes).buffer;
      this.#freeBytes = this.#sizeBytes;
    }
    this.#freeBytes -= sizeBytes;
    return new Uint8Array(this.#buffer, this.#freeBytes, sizeBytes);
  }
}

/** Bytes with a buffer of their own. They are not a `Buffer`, whose `slice` does not copy. */
export function unclearedBytes(sizeBytes: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer);
}
