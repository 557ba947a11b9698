/** Scans the values of plain JSON on bytes: whole numbers, and texts whose escapes stand for ASCII characters. */
import type { ByteBuilder } from '../../base/byte-builder.ts';
import { tokenEnd } from '../../base/byte-scan.ts';

/** Returned instead of a position or a character when the bytes are not plain JSON. */
export const NOT_PLAIN = -1;
export const QUOTE = 0x22;

const BLANK = 0x20;
const MINUS = 0x2d;
const SLASH = 0x2f;
const ZERO = 0x30;
const BACKSLASH = 0x5c;
const LETTER_A = 0x61;
const LETTER_U = 0x75;
const TILDE = 0x7e;
const TWO_ZEROS = 0x3030;
const SHORT_ESCAPE_LENGTH = 2;
const UNICODE_ESCAPE_LENGTH = 6;
/** Every number with this many digits is below 2^53. */
const DIGITS_MAX = 15;

/** @returns one past a whole number that JSON allows and `String` writes the same way */
export function numberEnd(frame: Buffer, from: number, end: number): number {
  const first = frame[from] === MINUS ? from + 1 : from;
  let at = first;
  while (at < end && isDigit(frame[at]!)) at++; // below the end
  const hasLeadingZero = frame[first] === ZERO && at > from + 1;
  return at === first || at - first > DIGITS_MAX || hasLeadingZero ? NOT_PLAIN : at;
}

/** NaN unless the bytes are a whole number other than `-0`. */
export function integerAt(frame: Buffer, from: number, to: number): number {
  const first = frame[from] === MINUS ? from + 1 : from;
  if (to <= first || to - first > DIGITS_MAX) return Number.NaN;
  let value = 0;
  for (let at = first; at < to; at++) {
    const byte = frame[at]!; // below the end
    if (!isDigit(byte)) return Number.NaN;
    value = value * 10 + (byte - ZERO);
  }
  if (first === from) return value;
  return value === 0 ? Number.NaN : -value;
}

/** @param from one past the opening quote @returns the place of the closing quote, if no escape comes before it */
export function literalEnd(view: DataView, from: number, end: number): number {
  for (let at = tokenEnd(view, from, end); at < end; at = tokenEnd(view, at + 1, end)) {
    const byte = view.getUint8(at);
    if (byte === QUOTE) return at;
    if (byte === BACKSLASH || byte < BLANK || byte > TILDE) break;
  }
  return NOT_PLAIN;
}

/**
 * Appends a text without its escapes.
 * @param from one past the opening quote @param isAscii otherwise bytes above 127 are copied unchecked
 * @returns the place of the closing quote
 */
export function unescapeText(
  view: DataView,
  from: number,
  end: number,
  target: ByteBuilder,
  isAscii: boolean,
): number {
  for (let at = from; at < end;) {
    const byte = view.getUint8(at);
    if (byte === QUOTE) return at;
    if (byte === BACKSLASH) {
      const escaped = escapedAt(view, at, end);
      if (escaped === NOT_PLAIN) break;
      target.u8(escaped);
      at += view.getUint8(at + 1) === LETTER_U ? UNICODE_ESCAPE_LENGTH : SHORT_ESCAPE_LENGTH;
      continue;
    }
    if (byte < BLANK || (byte > TILDE && isAscii)) break;
    const next = tokenEnd(view, at + 1, end);
    target.copy(view, at, next - at);
    at = next;
  }
  return NOT_PLAIN;
}

/** The character of `\"`, `\\`, `\/`, or `\u0000` to `\u007f`. */
function escapedAt(view: DataView, at: number, end: number): number {
  if (at + SHORT_ESCAPE_LENGTH > end) return NOT_PLAIN;
  const kind = view.getUint8(at + 1);
  if (kind === QUOTE || kind === BACKSLASH || kind === SLASH) return kind;
  if (kind !== LETTER_U || at + UNICODE_ESCAPE_LENGTH > end) return NOT_PLAIN;
  const high = view.getUint8(at + 4) - ZERO;
  const low = view.getUint8(at + 5);
  if (view.getUint16(at + 2) !== TWO_ZEROS || high < 0 || high > 7) return NOT_PLAIN;
  if (isDigit(low)) return 16 * high + low - ZERO;
  const letter = (low | BLANK) - LETTER_A;
  return letter >= 0 && letter < 6 ? 16 * high + 10 + letter : NOT_PLAIN;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}
