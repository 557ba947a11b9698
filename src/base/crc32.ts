/**
 * CRC-32 (IEEE polynomial), the checksum of every byte we keep or send (ADR-14). Algorithm id 1 in the segment header
 * (docs/format/commit-log.md).
 */
import { createRequire } from 'node:module';

export const CRC32_ALGORITHM_ID = 1;

/** Below this size, a native call costs more than the checksum. */
const SHORT_SIZE_BYTES_MAX = 192;
const POLYNOMIAL_REVERSED = 0xedb88320;
const SLICE_SIZE_BYTES = 8;
/** Entry 256 n + b is the effect of byte b followed by n zeros ("slicing by 8", Kounavis and Berry). */
const TABLES = sliceTables();

type Crc32 = (bytes: Uint8Array, seed: number) => number;

/** The first call loads the addon, which costs 15 ms that most commands need not spend. */
let crc32OfLong: Crc32 = (bytes, seed) => {
  crc32OfLong = createRequire(import.meta.url)('@node-rs/crc32').crc32;
  return crc32OfLong(bytes, seed);
};

/** @returns an unsigned 32-bit value. `seed` continues a checksum over split bytes. A text counts as UTF-8. */
export function crc32(bytes: Uint8Array | string, seed = 0): number {
  return crc32OfBytes(typeof bytes === 'string' ? Buffer.from(bytes) : bytes, seed);
}

function crc32OfBytes(bytes: Uint8Array, seed: number): number {
  return bytes.length > SHORT_SIZE_BYTES_MAX
    ? crc32OfLong(bytes, seed)
    : crc32OfRange(bytes, 0, bytes.length, seed);
}

/** For a short range, making a view would cost as much as the checksum. The range lies within the bytes. */
export function crc32OfRange(bytes: Uint8Array, from: number, to: number, seed = 0): number {
  if (to - from > SHORT_SIZE_BYTES_MAX) return crc32OfLong(bytes.subarray(from, to), seed);
  let crc = ~seed;
  let at = from;
  // All indices are within the bytes and the tables.
  for (; at + SLICE_SIZE_BYTES <= to; at += SLICE_SIZE_BYTES) {
    crc =
      TABLES[0x700 + ((crc ^ bytes[at]!) & 0xff)]! ^
      TABLES[0x600 + (((crc >>> 8) ^ bytes[at + 1]!) & 0xff)]! ^
      TABLES[0x500 + (((crc >>> 16) ^ bytes[at + 2]!) & 0xff)]! ^
      TABLES[0x400 + ((crc >>> 24) ^ bytes[at + 3]!)]! ^
      TABLES[0x300 + bytes[at + 4]!]! ^
      TABLES[0x200 + bytes[at + 5]!]! ^
      TABLES[0x100 + bytes[at + 6]!]! ^
      TABLES[bytes[at + 7]!]!;
  }
  for (; at < to; at++) crc = step(crc, bytes[at]!);
  return ~crc >>> 0;
}

/** Checksum of a string that has one character for each byte. */
export function crc32OfBinary(binary: string): number {
  let crc = ~0;
  for (let i = 0; i < binary.length; i++) crc = step(crc, binary.charCodeAt(i));
  return ~crc >>> 0;
}

/** Continues a checksum over the four bytes of a big-endian number. */
export function crc32OfU32(value: number, seed = 0): number {
  return ~step(step(step(step(~seed, value >>> 24), value >>> 16), value >>> 8), value) >>> 0;
}

/**
 * Continues a checksum over bytes (fewer than 2^31) whose own checksum is known, without reading them. Appending n bytes
 * multiplies the checksum so far by x^(8n), modulo the polynomial.
 */
export function crc32Joined(seed: number, partCrc: number, partSizeBytes: number): number {
  let shifted = seed;
  for (let bit = 0; partSizeBytes >>> bit !== 0; bit++) {
    if ((partSizeBytes >>> bit) & 1) shifted = product(shifted, shiftOf(bit));
  }
  return (shifted ^ partCrc) >>> 0;
}

/** Entry n is x^(8 * 2^n). The highest bit is the lowest power, as everywhere in this CRC. */
const shifts = [0x0080_0000];

function shiftOf(bit: number): number {
  shifts[bit] ??= product(shiftOf(bit - 1), shiftOf(bit - 1));
  return shifts[bit];
}

function product(a: number, b: number): number {
  let sum = 0;
  for (let rest = a | 0, term = b | 0; rest !== 0; rest <<= 1) {
    sum ^= term & (rest >> 31);
    term = (term >>> 1) ^ (POLYNOMIAL_REVERSED & -(term & 1));
  }
  return sum;
}

function step(crc: number, byte: number): number {
  return (crc >>> 8) ^ TABLES[(crc ^ byte) & 0xff]!; // 256 of them
}

/** A CRC is linear, so the entries for single bits give all others. */
function sliceTables(): Int32Array {
  const table = new Int32Array(256 * SLICE_SIZE_BYTES);
  for (let bit = 0x80, crc = 1; bit > 0; bit >>= 1) {
    crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL_REVERSED : 0);
    for (let rest = 0; rest < 256; rest += 2 * bit) table[bit + rest] = crc ^ table[rest]!; // below the length
  }
  for (let at = 256; at < table.length; at++) {
    const before = table[at - 256]!; // below the length
    table[at] = (before >>> 8) ^ table[before & 0xff]!;
  }
  return table;
}
