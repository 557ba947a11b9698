/** Big-endian access to our own byte formats. 64-bit numbers are safe integers or refused. */
import { fail } from './assert.ts';

const TWO_TO_32 = 2 ** 32;
/** The high word of the largest safe integer, exclusive. */
const HIGH_WORD_LIMIT = 2 ** 21;

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

export function writeU64(view: DataView, at: number, value: number): void {
  if (!(Number.isSafeInteger(value) && value >= 0)) fail('a u64 is a safe integer', { value });
  view.setUint32(at, Math.floor(value / TWO_TO_32));
  view.setUint32(at + 4, value >>> 0);
}

/**
 * Reads bytes whose checksum has been verified, so a high word out of range is a bug.
 * Bytes of a peer or a client go through {@link tryReadU64}.
 */
export function readU64(view: DataView, at: number): number {
  const value = tryReadU64(view, at);
  if (value === null) fail('a verified u64 is a safe integer', { at });
  return value;
}

/** @returns null when the value is beyond 2^53 - 1. */
export function tryReadU64(view: DataView, at: number): number | null {
  const high = view.getUint32(at);
  if (high >= HIGH_WORD_LIMIT) return null;
  return high * TWO_TO_32 + view.getUint32(at + 4);
}

/** Avoids a DataView, which costs more to create than a short row costs to read. */
export function byteAt(bytes: Uint8Array, at: number): number {
  const byte = bytes[at];
  if (byte === undefined) throw new RangeError(`No byte at ${at} of ${bytes.length}`);
  return byte;
}

export function u32At(bytes: Uint8Array, at: number): number {
  return byteAt(bytes, at) * 2 ** 24 + u24At(bytes, at + 1);
}

function u24At(bytes: Uint8Array, at: number): number {
  return (byteAt(bytes, at) << 16) | (byteAt(bytes, at + 1) << 8) | byteAt(bytes, at + 2);
}

/** Reads verified bytes, like {@link readU64}. */
export function u64At(bytes: Uint8Array, at: number): number {
  const high = u32At(bytes, at);
  if (high >= HIGH_WORD_LIMIT) fail('a verified u64 is a safe integer', { at });
  return high * TWO_TO_32 + u32At(bytes, at + 4);
}

/** Bytes with a buffer of their own. They are not a `Buffer`, whose `slice` does not copy. */
export function unclearedBytes(sizeBytes: number): Uint8Array {
  return new Uint8Array(Buffer.allocUnsafeSlow(sizeBytes).buffer);
}

export function totalSizeBytes(parts: readonly Uint8Array[]): number {
  let sizeBytes = 0;
  for (const part of parts) sizeBytes += part.length;
  return sizeBytes;
}

export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(totalSizeBytes(parts));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** Merges parts that are adjacent in one buffer, without copying. */
export function adjacentRuns(parts: readonly Uint8Array[]): readonly Uint8Array[] {
  const runs: Uint8Array[] = [];
  for (let first = 0, next = 1; first < parts.length; first = next++) {
    const part = parts[first]!; // below the length, as is `next`
    // Getting the buffer of a small array is slow, so that is skipped for a single part.
    let end = part.byteOffset + part.length;
    while (parts[next]?.byteOffset === end && parts[next]!.buffer === part.buffer)
      end += parts[next++]!.length;
    const isAlone = next === first + 1;
    runs.push(isAlone ? part : new Uint8Array(part.buffer, part.byteOffset, end - part.byteOffset));
  }
  return runs;
}

/** Like `concatBytes`, but does not copy parts that are already one run. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array {
  const runs = adjacentRuns(parts);
  const [only] = runs;
  return runs.length === 1 && only !== undefined ? only : concatBytes(runs);
}
