/** A compressed body may consist of several frames. LZ4 and Zstandard have the same skippable frames. */
import { viewOf } from '../../base/bytes.ts';
import { CorruptionError } from '../../base/errors.ts';

/** Each frame costs time, however little it holds. A writer that ends a frame every 8 KiB stays within this limit. */
export const FRAME_COUNT_MAX = 1_024;

/** The body takes more memory or time than it may. It can be valid all the same. */
export class BeyondLimit extends CorruptionError {}

/** Little-endian; the lowest four bits are free. Then the size of the rest, as u32. */
const SKIPPABLE_MAGIC = 0x184d_2a50;
const SKIPPABLE_HEADER_SIZE_BYTES = 8;

export function beginsWith(bytes: Uint8Array, magic: readonly number[]): boolean {
  return magic.every((byte, at) => bytes[at] === byte);
}

export function behindSkippableFrames(bytes: Uint8Array): Uint8Array {
  let rest = bytes;
  for (let count = 0; count < FRAME_COUNT_MAX; count++) {
    if (rest.length < SKIPPABLE_HEADER_SIZE_BYTES) break;
    const view = viewOf(rest);
    if ((view.getUint32(0, true) & ~0xf) !== SKIPPABLE_MAGIC) break;
    const end = SKIPPABLE_HEADER_SIZE_BYTES + view.getUint32(4, true);
    if (end > rest.length) break;
    rest = rest.subarray(end);
  }
  return rest;
}

/**
 * @param read gets the bytes from a frame on, and returns the size of that frame
 * @throws CorruptionError when there is anything but frames
 */
export function forEachFrame(
  body: Uint8Array,
  magic: readonly number[],
  read: (bytes: Uint8Array) => number,
): void {
  let rest = behindSkippableFrames(body);
  for (let count = 0; count === 0 || rest.length > 0; count++) {
    if (count === FRAME_COUNT_MAX) throw new BeyondLimit('Compressed body: too many frames');
    if (!beginsWith(rest, magic)) throw new CorruptionError('Compressed body: not a frame');
    const sizeBytes = read(rest);
    if (sizeBytes > rest.length) throw new CorruptionError('Compressed body: its end is missing');
    rest = behindSkippableFrames(rest.subarray(sizeBytes));
  }
}
