/**
 * Expands LZ4 frames: https://github.com/lz4/lz4/blob/dev/doc/lz4_Frame_format.md. The packages for Node that do so expand to
 * any size, or need a compiler.
 */
import { viewOf } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import { BeyondLimit, forEachFrame } from './frame-sequence.ts';
import { xxh32 } from './xxhash.ts';

export const LZ4_MAGIC = [0x04, 0x22, 0x4d, 0x18] as const;

const FLAGS = {
  hasBlockChecksum: 0x10,
  hasContentSize: 0x08,
  hasContentChecksum: 0x04,
  hasDictionary: 0x01,
} as const;
const FLAGS_AT = 4; // then one byte: size of blocks
const CONTENT_SIZE_AT = 6;
const CHECKSUM_SIZE_BYTES = 4;
/** This bit of a block's size marks it as uncompressed. */
const IS_PLAIN = 0x8000_0000;
const LENGTH_MAX = 15;
const MATCH_SIZE_BYTES_MIN = 4;
/** The most bytes that one byte of a block can expand to. */
const RATIO_MAX = 255;

/** @throws CorruptionError if the body is invalid, or grows beyond `sizeBytesMax` */
export function expandLz4Frames(body: Uint8Array, sizeBytesMax: number): Uint8Array {
  const out = Buffer.allocUnsafe(Math.min(sizeBytesMax, body.length * RATIO_MAX));
  let size = 0;
  forEachFrame(body, LZ4_MAGIC, (bytes) => {
    const { frameSizeBytes, plainSizeBytes } = expandFrame(bytes, out.subarray(size));
    size += plainSizeBytes;
    return frameSizeBytes;
  });
  // Copied, so that the unused rest of the buffer is freed.
  return new Uint8Array(out.subarray(0, size));
}

function expandFrame(frame: Uint8Array, out: Uint8Array) {
  if (frame.length <= CONTENT_SIZE_AT) throw broken('it is too short');
  const view = viewOf(frame);
  const flags = view.getUint8(FLAGS_AT);
  if ((flags & FLAGS.hasDictionary) !== 0) throw broken('it needs a dictionary');
  // The header ends with a checksum byte.
  let at = CONTENT_SIZE_AT + ((flags & FLAGS.hasContentSize) === 0 ? 0 : 8) + 1;
  if (frame[at - 1] !== ((xxh32(frame.subarray(FLAGS_AT, at - 1)) >> 8) & 0xff))
    throw broken('the checksum of its header differs');
  const skipChecksum = (flag: number, covered: Uint8Array): void => {
    if ((flags & flag) === 0) return;
    if (at + CHECKSUM_SIZE_BYTES > frame.length) throw broken('its end is missing');
    if (view.getUint32(at, true) !== xxh32(covered)) throw broken('a checksum differs');
    at += CHECKSUM_SIZE_BYTES;
  };
  let size = 0;
  for (;;) {
    if (at + 4 > frame.length) throw broken('its end is missing');
    const blockSize = view.getUint32(at, true);
    at += 4;
    if (blockSize === 0) break;
    const end = at + (blockSize & ~IS_PLAIN);
    if (end > frame.length) throw broken('its end is missing');
    const block = frame.subarray(at, end);
    size = (blockSize & IS_PLAIN) === 0 ? expandBlock(block, out, size) : copy(block, out, size);
    at = end;
    skipChecksum(FLAGS.hasBlockChecksum, block);
  }
  skipChecksum(FLAGS.hasContentChecksum, out.subarray(0, size));
  if ((flags & FLAGS.hasContentSize) !== 0 && view.getUint32(CONTENT_SIZE_AT, true) !== size)
    throw broken('its contents have another size');
  return { frameSizeBytes: at, plainSizeBytes: size };
}

/** Literals and matches alternate; the last sequence has no match. @returns the next position in `out` */
function expandBlock(block: Uint8Array, out: Uint8Array, from: number): number {
  let size = from;
  let at = 0;
  const next = (): number => {
    const byte = block[at++];
    if (byte === undefined) throw broken('a block ends early');
    return byte;
  };
  const lengthOf = (inToken: number): number => {
    let length = inToken;
    for (let more = inToken === LENGTH_MAX ? 255 : 0; more === 255; length += more) more = next();
    return length;
  };
  while (at < block.length) {
    const token = next();
    const literalsEnd = lengthOf(token >> 4) + at;
    if (literalsEnd > block.length) throw broken('a block ends early');
    size = copy(block.subarray(at, literalsEnd), out, size);
    at = literalsEnd;
    if (at === block.length) break;
    const distance = next() | (next() << 8);
    if (distance === 0 || distance > size) throw broken('a match begins before the start');
    size = repeat(out, size, distance, lengthOf(token & LENGTH_MAX) + MATCH_SIZE_BYTES_MIN);
  }
  return size;
}

function copy(bytes: Uint8Array, out: Uint8Array, at: number): number {
  if (at + bytes.length > out.length) throw new BeyondLimit('LZ4 frame: it grows too large');
  out.set(bytes, at);
  return at + bytes.length;
}

/** A match may be longer than its distance: then it repeats itself. */
function repeat(out: Uint8Array, at: number, distance: number, length: number): number {
  const end = at + length;
  if (end > out.length) throw new BeyondLimit('LZ4 frame: it grows too large');
  const start = at - distance;
  for (let to = at; to < end;) {
    const count = Math.min(to - start, end - to);
    out.copyWithin(to, start, start + count);
    to += count;
  }
  return end;
}

function broken(why: string): CorruptionError {
  return new CorruptionError(`LZ4 frame: ${why}`);
}
