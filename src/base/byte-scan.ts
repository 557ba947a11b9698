/**
 * Searches in short runs of bytes, where a call of native code costs more than the search. They test four bytes at a time:
 * subtracting from each byte of a word sets the high bit of a byte that is too small.
 */
const WORD_SIZE_BYTES = 4;
const EACH_BYTE = 0x0101_0101;
const HIGH_BITS = 0x8080_8080 | 0;
const BLANK = 0x20;
const TILDE = 0x7e;

/** @returns `to` if the byte is not there */
export function indexOfByte(view: DataView, byte: number, from: number, to: number): number {
  const pattern = Math.imul(byte, EACH_BYTE);
  let at = from;
  for (; at + WORD_SIZE_BYTES <= to; at += WORD_SIZE_BYTES) {
    const differences = view.getInt32(at, true) ^ pattern;
    if (((differences - EACH_BYTE) & ~differences & HIGH_BITS) !== 0) break;
  }
  while (at < to && view.getUint8(at) !== byte) at++;
  return at;
}

/** @returns the place of the first byte that is not printable ASCII, or `to` */
export function printableEnd(view: DataView, from: number, to: number): number {
  let at = from;
  for (; at + WORD_SIZE_BYTES <= to; at += WORD_SIZE_BYTES) {
    const word = view.getInt32(at, true);
    if (((word | (word - BLANK * EACH_BYTE) | (word + EACH_BYTE)) & HIGH_BITS) !== 0) break;
  }
  while (at < to && view.getUint8(at) >= BLANK && view.getUint8(at) <= TILDE) at++;
  return at;
}

/** A constant ASCII text. Comparing with a string costs several times more, because V8 checks its form at each character. */
export class KnownText {
  readonly length: number;
  readonly #view: DataView;

  constructor(text: string) {
    this.length = text.length;
    this.#view = new DataView(new TextEncoder().encode(text).buffer);
  }

  /** Whether the bytes are exactly this text. */
  isAt(view: DataView, from: number, to: number): boolean {
    return to - from === this.length && this.beginsAt(view, from, to);
  }

  /** Whether the bytes begin with this text. */
  beginsAt(view: DataView, from: number, to: number): boolean {
    const { length } = this;
    if (to - from < length) return false;
    const own = this.#view;
    let i = 0;
    for (; i + WORD_SIZE_BYTES <= length; i += WORD_SIZE_BYTES) {
      if (view.getInt32(from + i, true) !== own.getInt32(i, true)) return false;
    }
    for (; i < length; i++) if (view.getUint8(from + i) !== own.getUint8(i)) return false;
    return true;
  }
}
