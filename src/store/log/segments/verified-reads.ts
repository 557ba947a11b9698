/**
 * Reads any range of a segment and verifies every byte of it. A record has a checksum of its body only; its keys,
 * properties and position are covered by the checksum of its entry.
 *
 * Small entries are read whole. A large entry is read whole once, to verify it and to compute a checksum for each
 * block. After that a reader pays for the blocks that it touches, not for up to 1 MiB of other topics' messages.
 */
import { assert } from '../../../base/assert.ts';
import { crc32 } from '../../../base/crc32.ts';
import { CorruptionError } from '../../../base/errors.ts';
import { advance, type LogIndex, PhysicalOffset } from '../../../base/units.ts';
import { VERIFIED_BLOCK_SIZE_BYTES as BLOCK_SIZE_BYTES, VERIFIED_ENTRIES_MAX } from '../limits.ts';
import type { EntryTable } from './entry-table.ts';
import type { ReadBytes } from './read-ahead.ts';

/** Copied from the table before a read, because retention may remove the entry while the read waits. */
export interface EntryExtent {
  readonly index: LogIndex;
  readonly offset: PhysicalOffset;
  readonly sizeBytes: number;
  readonly headerCrc: number;
}

/** @throws CorruptionError unless the bytes are that entry */
type VerifyEntry = (bytes: Uint8Array, entry: EntryExtent) => void;

export function extentOf(table: EntryTable, index: LogIndex): EntryExtent {
  return {
    index,
    offset: table.offsetOf(index),
    sizeBytes: table.storedSizeOf(index),
    headerCrc: table.headerCrcOf(index),
  };
}

export class VerifiedReads {
  readonly #table: EntryTable;
  readonly #read: ReadBytes;
  readonly #verify: VerifyEntry;
  /** By index and header checksum, oldest first. */
  readonly #blockCrcs = new Map<string, Promise<readonly number[]>>();
  /** Large entries are loaded one at a time, so that many scattered reads need the memory of one. */
  #loading: Promise<unknown> = Promise.resolve();

  constructor(table: EntryTable, read: ReadBytes, verify: VerifyEntry) {
    this.#table = table;
    this.#read = read;
    this.#verify = verify;
  }

  /** @throws CorruptionError when an entry that the range touches is damaged, or gone */
  async read(offset: PhysicalOffset, sizeBytes: number): Promise<Uint8Array> {
    const entries = this.#entriesIn(offset, offset + sizeBytes);
    const [first, last] = [entries[0], entries.at(-1)];
    assert(first !== undefined && last !== undefined, 'a range touches an entry');
    const start = PhysicalOffset(offset - ((offset - first.offset) % BLOCK_SIZE_BYTES));
    const blockCount = Math.ceil((offset + sizeBytes - last.offset) / BLOCK_SIZE_BYTES);
    // A range may end inside a filler, of which only the header is stored. The result is shorter then.
    const end = last.offset + Math.min(blockCount * BLOCK_SIZE_BYTES, last.sizeBytes);
    const bytes = await this.#read(start, end - start);
    for (const entry of entries) {
      const from = Math.max(start, entry.offset);
      const part = bytes.subarray(from - start, entry.offset + entry.sizeBytes - start);
      if (part.length === entry.sizeBytes) this.#verify(part, entry);
      else await this.#verifyBlocks(part, entry, (from - entry.offset) / BLOCK_SIZE_BYTES);
    }
    return bytes.subarray(offset - start, offset - start + sizeBytes);
  }

  #entriesIn(start: PhysicalOffset, end: number): readonly EntryExtent[] {
    const table = this.#table;
    let index = table.indexAt(start);
    if (index === null) throw new CorruptionError(`No entry holds physical offset ${start}`);
    const entries: EntryExtent[] = [];
    for (; table.has(index) && table.offsetOf(index) < end; index = advance(index, 1)) {
      entries.push(extentOf(table, index));
    }
    return entries;
  }

  async #verifyBlocks(part: Uint8Array, entry: EntryExtent, firstBlock: number): Promise<void> {
    const wanted = await this.#blockCrcsOf(entry);
    if (blockCrcsIn(part).every((crc, i) => crc === wanted[firstBlock + i])) return;
    throw new CorruptionError(
      `Cannot read entry ${entry.index} (physical offset ${entry.offset}): a block has a wrong checksum`,
    );
  }

  #blockCrcsOf(entry: EntryExtent): Promise<readonly number[]> {
    const key = `${entry.index} ${entry.headerCrc}`;
    const known = this.#blockCrcs.get(key);
    if (known !== undefined) return known;
    const loaded = this.#loading.then(async () => {
      const bytes = await this.#read(entry.offset, entry.sizeBytes);
      this.#verify(bytes, entry);
      return blockCrcsIn(bytes);
    });
    // The caller gets the error. The next read tries again.
    this.#loading = loaded.catch(() => this.#blockCrcs.delete(key));
    const [oldest] = this.#blockCrcs.size >= VERIFIED_ENTRIES_MAX ? this.#blockCrcs.keys() : [];
    if (oldest !== undefined) this.#blockCrcs.delete(oldest);
    this.#blockCrcs.set(key, loaded);
    return loaded;
  }
}

function blockCrcsIn(bytes: Uint8Array): readonly number[] {
  const crcs: number[] = [];
  for (let at = 0; at < bytes.length; at += BLOCK_SIZE_BYTES) {
    crcs.push(crc32(bytes.subarray(at, at + BLOCK_SIZE_BYTES)));
  }
  return crcs;
}
