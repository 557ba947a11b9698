/**
 * Splits a stream into frames that begin with the size of their rest as u32. A frame within one piece is a view of that
 * piece; only a frame that spans pieces is copied, once.
 */

export const SIZE_SIZE_BYTES = 4;
const JOINED_BYTES_MAX = 1_024;

export interface FrameRange {
  readonly bytes: Buffer;
  readonly from: number;
  readonly to: number;
}

export function bytesOfRange({ bytes, from, to }: FrameRange): Buffer {
  return to - from === bytes.length ? bytes : bytes.subarray(from, to);
}

export class FrameSplitter {
  readonly #checkedSize: (sizeBytes: number) => number;
  /** The incomplete frame. */
  #pieces: Uint8Array[] = [];
  #heldBytes = 0;
  /** Full size of the incomplete frame; null while even its size field is incomplete. */
  #frameSizeBytes: number | null = null;

  /** @param checkedSize returns the size, or throws to refuse it */
  constructor(checkedSize: (sizeBytes: number) => number) {
    this.#checkedSize = checkedSize;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** @returns the frames that the piece completes, each with its size in front */
  push(piece: Buffer): Buffer[] {
    return this.spans(piece).map(bytesOfRange);
  }

  /** Like `push`, but makes no view for each frame. */
  spans(piece: Buffer): FrameRange[] {
    const spans: FrameRange[] = [];
    for (let at = 0; at < piece.length;) {
      this.#frameSizeBytes ??= this.#sizeAt(piece, at);
      const end = at + (this.#frameSizeBytes ?? SIZE_SIZE_BYTES) - this.#heldBytes;
      if (end > piece.length) {
        this.#keep(piece.subarray(at));
        this.#heldBytes += piece.length - at;
      } else spans.push(this.#complete(piece, at, end));
      at = end;
    }
    return spans;
  }

  /** Joins small parts, since each costs 200 bytes that `heldBytes` does not count. */
  #keep(part: Buffer): void {
    const last = this.#pieces.at(-1);
    if (last === undefined || last.length + part.length > JOINED_BYTES_MAX)
      this.#pieces.push(keptPart(part));
    else this.#pieces[this.#pieces.length - 1] = new Uint8Array(Buffer.concat([last, part]));
  }

  #sizeAt(piece: Buffer, at: number): number | null {
    if (this.#heldBytes + piece.length - at < SIZE_SIZE_BYTES) return null;
    const sizeBytes =
      this.#heldBytes === 0
        ? piece.readUInt32BE(at)
        : Buffer.concat([...this.#pieces, piece], SIZE_SIZE_BYTES).readUInt32BE();
    return SIZE_SIZE_BYTES + this.#checkedSize(sizeBytes);
  }

  #complete(piece: Buffer, from: number, to: number): FrameRange {
    this.#frameSizeBytes = null;
    if (this.#heldBytes === 0) return { bytes: piece, from, to };
    const frame = Buffer.concat([...this.#pieces, piece.subarray(from, to)]);
    this.#pieces = [];
    this.#heldBytes = 0;
    return { bytes: frame, from: 0, to: frame.length };
  }
}

/**
 * A small part is copied. Otherwise a client that sends byte by byte could make each byte hold a large buffer.
 * A quarter is not small: Node.js 24 reads four TLS records into one buffer.
 */
function keptPart(part: Buffer): Uint8Array {
  return 4 * part.length >= part.buffer.byteLength ? part : new Uint8Array(part);
}
