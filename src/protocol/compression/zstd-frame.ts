/**
 * Expands Zstandard frames (RFC 8878) with fzstd (ADR-1). It moves its whole window for each block and allocates what
 * the frame asks for, so frames are measured first. It compares neither the size nor the checksum of the contents.
 */
import { Decompress } from 'fzstd';
import { concatBytes, viewOf } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';
import { GIB, MIB } from '../../base/sizes.ts';
import { withinTime } from '../../base/within-time.ts';
import { BeyondLimit, forEachFrame } from './frame-sequence.ts';
import { xxh64Low } from './xxhash.ts';

export const ZSTD_MAGIC = [0x28, 0xb5, 0x2f, 0xfd] as const;

/** The smallest window that decoders must support. Encoders stay below it unless told otherwise. */
export const WINDOW_BYTES_MAX = 8 * MIB;
/** An 8 MiB body with the largest window needs half of this. */
const MOVED_BYTES_MAX = GIB;
/** Ten times what the largest body needs, and less than the 3 s that clients wait for an answer. */
export const ZSTD_TIMEOUT_MS = 2_000;
const DESCRIPTOR_AT = 4;
const BLOCK_HEADER_SIZE_BYTES = 3;
const CHECKSUM_SIZE_BYTES = 4;
const REPEATED_BYTE = 1;

/** @throws CorruptionError if the body is invalid, or grows beyond `sizeBytesMax` */
export function expandZstdFrames(
  body: Uint8Array,
  sizeBytesMax: number,
  timeoutMs = ZSTD_TIMEOUT_MS,
): Uint8Array {
  const frames: Uint8Array[] = [];
  let movedBytes = 0;
  forEachFrame(body, ZSTD_MAGIC, (bytes) => {
    const { blockCount, sizeBytes, windowBytes } = measured(bytes);
    movedBytes += blockCount * windowBytes;
    if (windowBytes > WINDOW_BYTES_MAX || movedBytes > MOVED_BYTES_MAX) {
      throw new BeyondLimit('Zstandard frame: it takes too much memory or time');
    }
    frames.push(bytes.subarray(0, sizeBytes));
    return sizeBytes;
  });
  // fzstd does not check that a block stays within its size: one of 12 bytes can keep it copying for many seconds.
  const plain = withinTime(timeoutMs, () => expandAll(frames, sizeBytesMax));
  if (plain === null) throw new BeyondLimit('Zstandard frame: it takes too much time');
  for (const [at, frame] of frames.entries()) verify(frame, plain[at]!); // one for each frame
  return concatBytes(plain);
}

function verify(frame: Uint8Array, plain: Uint8Array): void {
  const { hasChecksum, plainSizeBytes = plain.length } = measured(frame);
  if (plain.length !== plainSizeBytes) throw broken('its contents have another size');
  const checksumAt = frame.length - CHECKSUM_SIZE_BYTES;
  if (hasChecksum && viewOf(frame).getUint32(checksumAt, true) !== xxh64Low(plain))
    throw broken('its checksum differs');
}

function expandAll(frames: readonly Uint8Array[], sizeBytesMax: number): readonly Uint8Array[] {
  const parts: Uint8Array[] = [];
  let size = 0;
  const take = (part: Uint8Array): void => {
    size += part.length;
    if (size > sizeBytesMax) throw new BeyondLimit('Zstandard frame: it grows too large');
    parts.push(part);
  };
  try {
    return frames.map((frame) => {
      new Decompress(take).push(frame, true);
      return concatBytes(parts.splice(0));
    });
  } catch (error) {
    if (!(error instanceof Error) || error instanceof CorruptionError) throw error;
    throw broken(error.message);
  }
}

interface Measures {
  readonly blockCount: number;
  readonly windowBytes: number;
  readonly sizeBytes: number;
  /** undefined: the frame does not say. */
  readonly plainSizeBytes: number | undefined;
  readonly hasChecksum: boolean;
}

function measured(frame: Uint8Array): Measures {
  const view = viewOf(frame);
  try {
    const descriptor = view.getUint8(DESCRIPTOR_AT);
    const isSingleSegment = (descriptor & 0x20) !== 0;
    const sizeForm = descriptor >> 6;
    if ((descriptor & 3) !== 0) throw broken('it needs a dictionary');
    const sizeAt = DESCRIPTOR_AT + (isSingleSegment ? 1 : 2);
    const sizeLength = sizeForm === 0 ? Number(isSingleSegment) : 1 << sizeForm;
    const windowBytes = isSingleSegment
      ? contentSize(view, sizeAt, sizeForm)
      : windowOf(view.getUint8(DESCRIPTOR_AT + 1));
    const { blockCount, end } = blocksFrom(view, sizeAt + sizeLength);
    const hasChecksum = (descriptor & 4) !== 0;
    const plainSizeBytes = sizeLength === 0 ? undefined : contentSize(view, sizeAt, sizeForm);
    const sizeBytes = end + (hasChecksum ? CHECKSUM_SIZE_BYTES : 0);
    return { windowBytes, blockCount, sizeBytes, plainSizeBytes, hasChecksum };
  } catch (error) {
    // A RangeError means a read beyond the end.
    if (error instanceof RangeError) throw broken('its end is missing');
    throw error;
  }
}

function windowOf(descriptor: number): number {
  const base = 2 ** (10 + (descriptor >> 3));
  return base + (base / 8) * (descriptor & 7);
}

function contentSize(view: DataView, at: number, form: number): number {
  if (form === 0) return view.getUint8(at);
  if (form === 1) return view.getUint16(at, true) + 256;
  return form === 2 ? view.getUint32(at, true) : Number(view.getBigUint64(at, true));
}

function blocksFrom(
  view: DataView,
  from: number,
): { readonly blockCount: number; readonly end: number } {
  let at = from;
  for (let blockCount = 1; ; blockCount++) {
    const header = view.getUint16(at, true) | (view.getUint8(at + 2) << 16);
    const isRepeatedByte = ((header >> 1) & 3) === REPEATED_BYTE;
    at += BLOCK_HEADER_SIZE_BYTES + (isRepeatedByte ? 1 : header >> 3);
    if ((header & 1) !== 0) return { blockCount, end: at };
  }
}

function broken(why: string): CorruptionError {
  return new CorruptionError(`Zstandard frame: ${why}`);
}
