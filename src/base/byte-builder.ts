/**
 * A reusable, growing buffer for short byte strings on hot paths. It allocates nothing per use and avoids calls of
 * native code, which cost more than copying a few dozen bytes. Numbers are big-endian.
 */
import { writeBinary } from './binary-string.ts';
import { viewOf, writeU64 } from './bytes.ts';

const FIRST_SIZE_BYTES = 128;
const DOUBLE_SIZE_BYTES = 8;
const INT_MAX = 2 ** 31 - 1;
const BLANK = 0x20;
const QUOTE = 0x22;
const ZERO = 0x30;
const BACKSLASH = 0x5c;
const TILDE = 0x7e;

export class ByteBuilder {
  /** The buffer is valid up to `length`, and is replaced when it grows. */
  bytes = Buffer.allocUnsafeSlow(FIRST_SIZE_BYTES);
  view = viewOf(this.bytes);
  length = 0;

  clear(): this {
    this.length = 0;
    return this;
  }

  u8(value: number): this {
    const at = this.extend(1);
    this.bytes[at] = value;
    return this;
  }

  u32(value: number): this {
    const at = this.extend(4);
    this.view.setUint32(at, value);
    return this;
  }

  u64(value: number): this {
    const at = this.extend(8);
    writeU64(this.view, at, value);
    return this;
  }

  /** @param binary one character for each byte */
  binary(binary: string): this {
    const at = this.extend(binary.length);
    writeBinary(this.bytes, at, binary);
    return this;
  }

  /** Appends the text as UTF-8. */
  text(text: string): this {
    if (this.plainText(text)) return this;
    const at = this.extend(Buffer.byteLength(text));
    this.bytes.write(text, at);
    return this;
  }

  /** Appends the text only if it is printable ASCII without quotes or backslashes, which no format escapes. */
  plainText(text: string): boolean {
    const at = this.extend(text.length);
    const { bytes } = this;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code < BLANK || code > TILDE || code === QUOTE || code === BACKSLASH) {
        this.length = at;
        return false;
      }
      bytes[at + i] = code;
    }
    return true;
  }

  /** Appends the number as `String` writes it. `String` itself caches its results, so they survive garbage collections. */
  decimal(value: number): this {
    if (value < 0 || !Number.isSafeInteger(value)) return this.binary(String(value));
    const digitCount = digitCountOf(value);
    const at = this.extend(digitCount);
    writeDigits(this.bytes, at, digitCount, value);
    return this;
  }

  append(bytes: Uint8Array): this {
    const at = this.extend(bytes.length);
    this.bytes.set(bytes, at);
    return this;
  }

  /** A copy of the bytes; the builder is empty afterwards. */
  take(): Buffer {
    const copy = Buffer.allocUnsafe(this.length);
    this.bytes.copy(copy, 0, 0, this.length);
    this.length = 0;
    return copy;
  }

  copy(source: DataView, from: number, sizeBytes: number): this {
    const at = this.extend(sizeBytes);
    copyShort(source, from, this.view, at, sizeBytes);
    return this;
  }

  /** The contents, with one character for each byte. */
  toString(): string {
    return this.bytes.toString('latin1', 0, this.length);
  }

  /** Adds bytes that the caller fills. @returns where they begin */
  extend(sizeBytes: number): number {
    const at = this.length;
    this.length = at + sizeBytes;
    if (this.length > this.bytes.length) this.#grow();
    return at;
  }

  #grow(): void {
    const larger = Buffer.allocUnsafeSlow(2 * this.length);
    larger.set(this.bytes);
    this.bytes = larger;
    this.view = viewOf(larger);
  }
}

/** @param value a safe integer, not negative */
export function digitCountOf(value: number): number {
  let count = 1;
  for (let limit = 10; limit <= value; limit *= 10) count++;
  return count;
}

/** Writes a safe integer that is not negative. Dividing is several times faster within 31 bits. */
export function writeDigits(bytes: Uint8Array, at: number, count: number, value: number): void {
  let place = at + count;
  let large = value;
  for (; large > INT_MAX; large = Math.floor(large / 10)) bytes[--place] = ZERO + (large % 10);
  for (let rest = large | 0; place > at;) {
    const tens = (rest / 10) | 0;
    bytes[--place] = ZERO + rest - 10 * tens;
    rest = tens;
  }
}

/** Moves eight bytes at a time as a double; the last move overlaps the one before it. The ranges must not overlap. */
export function copyShort(
  source: DataView,
  from: number,
  target: DataView,
  at: number,
  sizeBytes: number,
): void {
  if (sizeBytes < DOUBLE_SIZE_BYTES) {
    for (let i = 0; i < sizeBytes; i++) target.setUint8(at + i, source.getUint8(from + i));
    return;
  }
  const last = sizeBytes - DOUBLE_SIZE_BYTES;
  for (let i = 0; i < last; i += DOUBLE_SIZE_BYTES) copyEight(source, from + i, target, at + i);
  copyEight(source, from + last, target, at + last);
}

function copyEight(source: DataView, from: number, target: DataView, at: number): void {
  const double = source.getFloat64(from, true);
  if (!Number.isNaN(double)) {
    target.setFloat64(at, double, true);
    return;
  }
  // JavaScript may change the bits of a NaN. It keeps those of every other double.
  target.setInt32(at, source.getInt32(from, true), true);
  target.setInt32(at + 4, source.getInt32(from + 4, true), true);
}

/** How many leading bytes of `key` equal those of `other` from `at`. `other` must be at least as long. */
export function commonSizeBytes(
  { view, length }: ByteBuilder,
  other: DataView,
  at: number,
): number {
  let i = 0;
  while (i + 4 <= length && view.getInt32(i, true) === other.getInt32(at + i, true)) i += 4;
  while (i < length && view.getUint8(i) === other.getUint8(at + i)) i++;
  return i;
}
