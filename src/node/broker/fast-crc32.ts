/** Switches a busy broker to a CRC-32 that uses the processor's vector instructions (ADR-14). */
import { createRequire } from 'node:module';
import { crc32 as zlibCrc32 } from 'node:zlib';
import { type Crc32, useCrc32 } from '../../base/crc32.ts';
import { MIB } from '../../base/sizes.ts';

const PACKAGE = '@node-rs/crc32';
/** Loading costs as much as zlib needs for this many bytes, and memory that an idle broker should not spend. */
export const LOAD_AFTER_SIZE_BYTES = 32 * MIB;
const CHECK_SIZE_BYTES = 1_100;

/** @param onUnavailable called if the fast version cannot be used; zlib then stays in use */
export function useFastCrc32WhenBusy(
  onUnavailable: (why: string) => void,
  load = loadFastCrc32,
): void {
  let sizeBytes = 0;
  useCrc32((bytes, seed) => {
    sizeBytes += bytes.length;
    if (sizeBytes >= LOAD_AFTER_SIZE_BYTES) useCrc32(checkedOrZlib(load, onUnavailable));
    return zlibCrc32(bytes, seed);
  });
}

export function loadFastCrc32(): Crc32 {
  return createRequire(import.meta.url)(PACKAGE).crc32;
}

function checkedOrZlib(load: () => Crc32, onUnavailable: (why: string) => void): Crc32 {
  try {
    const fast = load();
    if (agreesWithZlib(fast)) return fast;
    onUnavailable(`${PACKAGE} computes checksums that differ from zlib's`);
  } catch (error) {
    // The package is optional, and it throws a plain Error on a platform for which it has no binary.
    if (!(error instanceof Error)) throw error;
    onUnavailable(error.message);
  }
  return zlibCrc32;
}

/** A wrong checksum would make good entries look damaged, so many lengths, alignments and seeds are compared. */
function agreesWithZlib(fast: Crc32): boolean {
  const bytes = Uint8Array.from({ length: CHECK_SIZE_BYTES }, (_, at) => at * at + (at >> 3));
  for (let from = 0, seed = 0; from < bytes.length; from++) {
    const part = bytes.subarray(from);
    const wanted = zlibCrc32(part, seed);
    if (fast(part, seed) !== wanted) return false;
    seed = wanted;
  }
  return true;
}
