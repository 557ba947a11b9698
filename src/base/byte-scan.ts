/**
 * Searches in short runs of bytes, where a call of native code costs more than the search. They test four bytes at a time:
 * subtracting from each byte of a word sets the high bit of a byte that is too small. A borrow can also mark later bytes,
 * so only the first mark counts.
 */
const WORD_SIZE_BYTES = 4;
const DOUBLE_SIZE_BYTES = 8;
const EACH_BYTE = 0x0101_0101;
const HIGH_BITS = 0x8080_8080 | 0;
const BLANK = 0x20;
const HASH = 0x23;
const BACKSLASH = 0x5c;
const OPEN_BRACE = 0x7b;
const TILDE = 0x7e;
const DELETE = 0x7f;

/** @returns `to` if the byte is not there */
export function indexOfByte(view: DataView, byte: number, from: number, to: number): number {
  let at = from;
  for (; at + WORD_SIZE_BYTES <= to; at += WORD_SIZE_BYTES) {
    const marks = marksOfByte(view.getInt32(at, true), byte);
    if (marks !== 0) return at + firstMarked(marks);
  }
  while (at < to && view.getUint8(at) !== byte) at++;
  return at;
}

/** @returns the place of the first byte that is not printable ASCII, or `to` */
export function printableEnd(view: DataView, from: number, to: number): number {
  let at = from;
  for (; at + WORD_SIZE_BYTES <= to; at += WORD_SIZE_BYTES) {
    const marks = marksOutside(view.getInt32(at, true), BLANK, TILDE);
    if (marks !== 0) return at + firstMarked(marks);
  }
  while (at < to && view.getUint8(at) >= BLANK && view.getUint8(at) <= TILDE) at++;
  return at;
}

/**
 * A token consists of the characters from `#` to `{`, except the backslash. So it has no blank, quote or `|`.
 * @returns the place of the first other byte, or `to`
 */
export function tokenEnd(view: DataView, from: number, to: number): number {
  let at = from;
  for (; at + WORD_SIZE_BYTES <= to; at += WORD_SIZE_BYTES) {
    const word = view.getInt32(at, true);
    const marks = marksOutside(word, HASH, OPEN_BRACE) | marksOfByte(word, BACKSLASH);
    if (marks !== 0) return at + firstMarked(marks);
  }
  while (at < to && isOfToken(view.getUint8(at))) at++;
  return at;
}

function isOfToken(byte: number): boolean {
  return byte >= HASH && byte <= OPEN_BRACE && byte !== BACKSLASH;
}

function marksOfByte(word: number, byte: number): number {
  const differences = word ^ Math.imul(byte, EACH_BYTE);
  return (differences - EACH_BYTE) & ~differences & HIGH_BITS;
}

function marksOutside(word: number, lowest: number, highest: number): number {
  return (word | (word - lowest * EACH_BYTE) | (word + (DELETE - highest) * EACH_BYTE)) & HIGH_BITS;
}

/** The words are little-endian, so the lowest bit belongs to the first byte. */
function firstMarked(marks: number): number {
  return (31 - Math.clz32(marks & (0 - marks))) >> 3;
}

/** A constant text. Comparing with a string costs several times more, because V8 checks its form at each character. */
export class KnownText {
  readonly length: number;
  readonly #view: DataView;

  /** @param text ASCII without NUL and DEL: eight such bytes are never a zero or NaN, so they can be compared as a double */
  constructor(text: string) {
    this.length = text.length;
    this.#view = new DataView(new TextEncoder().encode(text).buffer);
  }

  /** Whether the bytes are exactly this text. */
  isAt(view: DataView, from: number, to: number): boolean {
    return to - from === this.length && this.beginsAt(view, from, to);
  }

  /** Whether the bytes begin with this text. The last comparison overlaps the one before it. */
  beginsAt(view: DataView, from: number, to: number): boolean {
    const { length } = this;
    if (to - from < length) return false;
    const own = this.#view;
    if (length >= DOUBLE_SIZE_BYTES) {
      const last = length - DOUBLE_SIZE_BYTES;
      for (let i = 0; i < last; i += DOUBLE_SIZE_BYTES) {
        if (view.getFloat64(from + i, true) !== own.getFloat64(i, true)) return false;
      }
      return view.getFloat64(from + last, true) === own.getFloat64(last, true);
    }
    if (length >= WORD_SIZE_BYTES) {
      const last = length - WORD_SIZE_BYTES;
      if (view.getInt32(from, true) !== own.getInt32(0, true)) return false;
      return view.getInt32(from + last, true) === own.getInt32(last, true);
    }
    for (let i = 0; i < length; i++) if (view.getUint8(from + i) !== own.getUint8(i)) return false;
    return true;
  }
}
