/**
 * Protobuf's varints, texts and nested messages for the records of the log and for requests: every command of
 * a consumer passes here on every replica. What RocketMQ's clients say goes through protobufjs (schema.ts); its
 * generated code takes twice the time for a record, and drops fields that it does not know in silence.
 *
 * Numbers are non-negative safe integers; anything else is a CorruptionError. A `call` differs from a
 * `record`: unknown fields from newer versions are skipped, and a negative number from a caller is written
 * unchanged, to be refused by the reader.
 */

import { BadField, CorruptionError } from '../../base/errors.ts';
import { textIn } from '../../base/recent-texts.ts';
import { KIB, MIB } from '../../base/sizes.ts';

const VARINT_SIZE_BYTES_MAX = 8; // enough for a safe integer
const FOREIGN_VARINT_SIZE_BYTES_MAX = 10; // enough for 64 bits
const FIRST_SIZE_BYTES = 4 * KIB;
/** Shorter texts are copied character by character, which is faster than asking the runtime. */
const SHORT_TEXT_LENGTH_MAX = 128;
const UTF8_BYTES_PER_UNIT_MAX = 3;
const FRAME_PREFIX_BYTES = 5;
const TWO_TO_28 = 2 ** 28;
const TWO_TO_31 = 2 ** 31;
/** A larger buffer is handed over with the message instead of being copied and reused. */
const KEPT_SIZE_BYTES_MAX = MIB;

export type Purpose = 'record' | 'call';

/** Protobuf's wire types. */
export const VARINT = 0;
export const FIXED_64 = 1;
export const SIZED = 2;
export const FIXED_32 = 5;

/** Rows keep the length of a text in 16 bits. */
const RECORD_TEXT_SIZE_BYTES_MAX = 0xffff;
export const U32_MAX = 0xffff_ffff;

/** No replica could apply a record with this value, so it must never reach the log. */
export class UnstorableValue extends Error {
  override readonly name = 'UnstorableValue';
}

/** Writes one message after the other into the same memory. */
export class ByteWriter {
  readonly #purpose: Purpose;
  #bytes = Buffer.allocUnsafeSlow(FIRST_SIZE_BYTES);
  #at = 0;

  constructor(purpose: Purpose = 'record') {
    this.#purpose = purpose;
  }

  begin(): void {
    this.#at = 0;
  }

  /** Bytes written since `begin`. */
  get sizeBytes(): number {
    return this.#at;
  }

  /** A copy of what was written since `begin`, preceded by room for the caller's header. */
  finish(headerSizeBytes: number): Buffer {
    const bytes = Buffer.allocUnsafe(headerSizeBytes + this.#at);
    this.#bytes.copy(bytes, headerSizeBytes, 0, this.#at);
    return bytes;
  }

  /** Returns the bytes written since `begin`. */
  take(): Buffer {
    if (this.#at <= KEPT_SIZE_BYTES_MAX) return this.finish(0);
    const bytes = this.#bytes.subarray(0, this.#at);
    this.#bytes = Buffer.allocUnsafeSlow(FIRST_SIZE_BYTES);
    return bytes;
  }

  /** The same bytes without a copy. They are valid until the next `begin`. */
  borrow(): Uint8Array {
    if (this.#at > KEPT_SIZE_BYTES_MAX) return this.take();
    return new Uint8Array(this.#bytes.buffer, 0, this.#at);
  }

  /** @param max the largest value that the reader accepts */
  varint(value: number, max = Number.MAX_SAFE_INTEGER): void {
    this.#reserve(FOREIGN_VARINT_SIZE_BYTES_MAX);
    if (value >= 0 && value <= max) this.#varint(value);
    else if (this.#purpose === 'call') this.#foreignVarint(value);
    else throw new UnstorableValue(`the number ${value} is not between 0 and ${max}`);
  }

  fixed32(value: number): void {
    this.#reserve(4);
    this.#at = this.#bytes.writeUInt32LE(value, this.#at);
  }

  double(value: number): void {
    this.#reserve(8);
    this.#at = this.#bytes.writeDoubleLE(value, this.#at);
  }

  text(text: string): void {
    const { length } = text;
    this.#reserve(VARINT_SIZE_BYTES_MAX + UTF8_BYTES_PER_UNIT_MAX * length);
    if (length < SHORT_TEXT_LENGTH_MAX && this.#shortAscii(text)) return;
    const sizeBytes = Buffer.byteLength(text);
    if (this.#purpose === 'record' && sizeBytes > RECORD_TEXT_SIZE_BYTES_MAX) {
      throw new UnstorableValue(
        `a text has ${sizeBytes} bytes; the limit is ${RECORD_TEXT_SIZE_BYTES_MAX}`,
      );
    }
    this.#varint(sizeBytes);
    this.#at += this.#bytes.write(text, this.#at);
  }

  bytes(bytes: Uint8Array): void {
    this.#reserve(VARINT_SIZE_BYTES_MAX + bytes.length);
    this.#varint(bytes.length);
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** Like `text`, for UTF-8 that lies in other bytes. What is malformed in it is replaced. */
  textAt(source: Buffer, from: number, to: number): void {
    this.#reserve(VARINT_SIZE_BYTES_MAX + to - from);
    const [bytes, before] = [this.#bytes, this.#at];
    this.#varint(to - from);
    let [at, bits] = [this.#at, 0];
    for (let i = from; i < to; i++) {
      bits |= source[i]!; // the range lies within the source
      bytes[at++] = source[i]!;
    }
    this.#at = bits > 0x7f ? before : at;
    if (bits > 0x7f) this.text(source.toString(undefined, from, to));
  }

  /** Begins a message of a gRPC stream, which has a flag and a size before it. @returns the start to pass to `endFrame` */
  beginFrame(): number {
    return this.beginMessage(FRAME_PREFIX_BYTES);
  }

  endFrame(start: number): void {
    this.#bytes[start] = 0;
    this.#bytes.writeUInt32BE(this.#at - start - FRAME_PREFIX_BYTES, start + 1);
  }

  /**
   * Begins a nested message.
   * @param room the bytes reserved for its size: a good guess saves moving the message
   * @returns the start to pass to `endMessage`
   */
  beginMessage(room = 1): number {
    this.#reserve(room);
    const start = this.#at;
    this.#at += room;
    return start;
  }

  /** @returns the bytes that the message's size took */
  endMessage(start: number, room = 1): number {
    const end = this.#at;
    const sizeBytes = end - start - room;
    if (sizeBytes < 0x80 && room === 1) {
      this.#bytes[start] = sizeBytes;
      return 1;
    }
    const needed = varintSizeBytes(sizeBytes);
    if (needed !== room) {
      this.#reserve(VARINT_SIZE_BYTES_MAX);
      this.#bytes.copyWithin(start + needed, start + room, end);
    }
    this.#at = start;
    this.#varint(sizeBytes);
    this.#at = end + needed - room;
    return needed;
  }

  #shortAscii(text: string): boolean {
    const bytes = this.#bytes;
    const start = this.#at + 1;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code > 0x7f) return false;
      bytes[start + i] = code;
    }
    bytes[this.#at] = text.length;
    this.#at = start + text.length;
    return true;
  }

  #varint(value: number): void {
    const bytes = this.#bytes;
    let at = this.#at;
    let rest = value;
    for (; rest >= TWO_TO_31; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest % 0x80) | 0x80;
    for (; rest > 0x7f; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
    bytes[at++] = rest;
    this.#at = at;
  }

  /** Writes the value in two's complement, as protobuf encodes negative numbers. */
  #foreignVarint(value: number): void {
    let rest = BigInt.asUintN(64, BigInt(Number.isFinite(value) ? Math.trunc(value) : 0));
    for (; rest > 0x7fn; rest >>= 7n) this.#bytes[this.#at++] = Number(rest & 0x7fn) | 0x80;
    this.#bytes[this.#at++] = Number(rest);
  }

  #reserve(sizeBytes: number): void {
    if (this.#bytes.length - this.#at >= sizeBytes) return;
    const larger = Buffer.allocUnsafeSlow(2 * this.#at + sizeBytes + FIRST_SIZE_BYTES);
    this.#bytes.copy(larger, 0, 0, this.#at);
    this.#bytes = larger;
  }
}

function varintSizeBytes(value: number): number {
  let sizeBytes = 1;
  for (let rest = value; rest > 0x7f; rest = Math.floor(rest / 0x80)) sizeBytes++;
  return sizeBytes;
}

export class ByteReader {
  readonly #bytes: Buffer;
  readonly #end: number;
  readonly purpose: Purpose;
  at: number;

  constructor(bytes: Buffer, from: number, end: number, purpose: Purpose = 'record') {
    this.#bytes = bytes;
    this.at = from;
    this.#end = end;
    this.purpose = purpose;
  }

  varint(): number {
    const first = this.#bytes[this.at] ?? 0;
    if (first >= 0x80) return this.#longVarint();
    this.at += 1;
    return first;
  }

  #longVarint(): number {
    const bytes = this.#bytes;
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = bytes[this.at++] ?? 0;
      value |= (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    let scale = TWO_TO_28;
    for (let left = 6; left > 0; left--, scale *= 0x80) {
      const byte = bytes[this.at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80 && value <= Number.MAX_SAFE_INTEGER) return value;
    }
    throw new BadField('Record: a number out of range');
  }

  fixed32(): number {
    const from = this.at;
    this.at = this.endOf(4);
    return this.#bytes.readUInt32LE(from);
  }

  double(): number {
    const from = this.at;
    this.at = this.endOf(8);
    return this.#bytes.readDoubleLE(from);
  }

  text(): string {
    const from = this.passOverSized();
    return textIn(this.#bytes, from, this.at);
  }

  /** Returns a copy, because the record belongs to its entry. */
  bytes(): Uint8Array {
    return new Uint8Array(this.view());
  }

  /** A view into the same buffer; copy it to keep it beyond the call (hazard H32). */
  view(): Uint8Array {
    const from = this.passOverSized();
    return this.#bytes.subarray(from, this.at);
  }

  /** Passes over a size and that many bytes. @returns where those bytes begin */
  passOverSized(): number {
    const sizeBytes = this.varint();
    const from = this.at;
    this.at = this.endOf(sizeBytes);
    return from;
  }

  /** Passes over a field whose tag has been read. */
  passOver(tag: number): void {
    switch (tag % 8) {
      case VARINT:
        while ((this.#bytes[this.at] ?? 0) >= 0x80) this.at++;
        this.at++;
        break;
      case FIXED_64:
        this.at = this.endOf(8);
        break;
      case SIZED:
        this.passOverSized();
        break;
      case FIXED_32:
        this.at = this.endOf(4);
        break;
      default:
        throw new CorruptionError(`Record: a field of wire type ${tag % 8}`);
    }
  }

  /** The position `sizeBytes` ahead. @throws CorruptionError if that is beyond the record */
  endOf(sizeBytes: number): number {
    const end = this.at + sizeBytes;
    if (end > this.#end) throw new CorruptionError('Record: a field is longer than its record');
    return end;
  }
}
