/**
 * LMDB has no checksums, so a stored value begins with a CRC-32 over its key and the rest.
 *
 * A database starts without them, as 0.6.0 reads it, and gets them in the order of its keys, some with each commit. The row
 * at BORDER_KEY holds the first key that has none yet. The meta row gets its own in the first step: earlier versions
 * then take the checksum for a newer format, and leave the database alone.
 */
import type { ByteBuilder } from '../../../base/byte-builder.ts';
import { crc32OfBinary, crc32OfRange } from '../../../base/crc32.ts';
import { ROW_CHECKSUMS } from '../limits.ts';
import { END_KEY, TABLE } from './key-codec.ts';
import type { KvChanges, KvKey, KvView } from './kv-store.ts';

export const BORDER_KEY: KvKey = `${END_KEY}checksums`;
/** The border of a database that has no row at BORDER_KEY. */
export const NO_CHECKSUMS: KvKey = '';

const CRC_SIZE_BYTES = 4;

export function hasChecksum(key: KvKey | ByteBuilder, border: KvKey): boolean {
  if (border === END_KEY) return true;
  if (border === NO_CHECKSUMS) return false;
  const text = textOfKey(key);
  return text < border || text === TABLE.meta || text === BORDER_KEY;
}

function textOfKey(key: KvKey | ByteBuilder): KvKey {
  return typeof key === 'string' ? key : String.fromCharCode(...key.bytes.subarray(0, key.length));
}

/** @returns null if the checksum differs */
export function verifiedValue(key: KvKey, stored: Uint8Array): Uint8Array | null {
  const { length } = stored;
  if (length < CRC_SIZE_BYTES) return null;
  const crc = crc32OfRange(stored, CRC_SIZE_BYTES, length, crc32OfBinary(key));
  // The four bytes are there.
  const claimed = (stored[0]! << 24) | (stored[1]! << 16) | (stored[2]! << 8) | stored[3]!;
  return claimed >>> 0 === crc ? stored.subarray(CRC_SIZE_BYTES) : null;
}

/** Puts checksums in front of the values of one commit, in memory that the next commit uses again (see value-arena.ts). */
export class ChecksumWriter {
  #memory = Buffer.alloc(0);
  #usedBytes = 0;

  /** Ends the life of all earlier results. */
  clear(): void {
    this.#usedBytes = 0;
  }

  stored(key: KvKey | ByteBuilder, value: Uint8Array): Uint8Array {
    const sizeBytes = CRC_SIZE_BYTES + value.length;
    if (this.#usedBytes + sizeBytes > this.#memory.length) {
      const doubled = Math.min(2 * this.#memory.length, ROW_CHECKSUMS.reusedSizeBytesMax);
      this.#memory = Buffer.allocUnsafeSlow(Math.max(doubled, sizeBytes));
      this.#usedBytes = 0;
    }
    const at = this.#usedBytes;
    this.#usedBytes += sizeBytes;
    const seed =
      typeof key === 'string' ? crc32OfBinary(key) : crc32OfRange(key.bytes, 0, key.length);
    this.#memory.writeUInt32BE(crc32OfRange(value, 0, value.length, seed), at);
    this.#memory.set(value, at + CRC_SIZE_BYTES);
    return new Uint8Array(this.#memory.buffer, at, sizeBytes);
  }
}

export interface Conversion {
  /** To be written again, before the changes of the commit. */
  readonly rows: KvChanges;
  readonly border: KvKey;
}

/** The next step, from a border that is not at the end. */
export function nextConversion(store: Pick<KvView, 'get' | 'range'>, from: KvKey): Conversion {
  const rows = new Map<KvKey, Uint8Array | null>([[TABLE.meta, store.get(TABLE.meta)]]);
  let [border, sizeBytes] = [END_KEY, 0];
  for (const { key, value } of store.range(from || '\x00', END_KEY)) {
    if (rows.size > ROW_CHECKSUMS.stepRowsMax || sizeBytes >= ROW_CHECKSUMS.stepSizeBytesMax) {
      border = key;
      break;
    }
    rows.set(key, value);
    sizeBytes += key.length + value.length;
  }
  return { rows: rows.set(BORDER_KEY, Buffer.from(border, 'latin1')), border };
}
