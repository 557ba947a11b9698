/** The reads of an open log: from the tail cache, else from the disk, and once more after a repair (commit-log.ts). */
import { assert, fail } from '../../base/assert.ts';
import { LogIndex, type PhysicalOffset } from '../../base/units.ts';
import { headerCrcOf } from '../../protocol/log/entry-codec.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../raft/entry.ts';
import { EntriesGone, type StoredEntry } from './commit-log.ts';
import { EntryReader, type EntryReaderParts } from './entry-reader.ts';
import type { EntryLocator } from './index/entry-locator.ts';
import type { RepairInPlace } from './repair/repair-in-place.ts';
import type { EntryTable } from './segments/entry-table.ts';
import type { LogPaths } from './segments/log-paths.ts';
import type { TailCache } from './segments/tail-cache.ts';

export interface LogReadsParts extends EntryReaderParts {
  readonly cache: TailCache;
  readonly repairs: Pick<RepairInPlace, 'readAgain'>;
  readonly durableIndex: () => LogIndex;
  /** Entries up to here never change. */
  readonly fixedIndex: () => LogIndex;
}

export class LogReads {
  readonly #parts: LogReadsParts;
  readonly #locator: EntryLocator;
  readonly #table: EntryTable;
  readonly #cache: TailCache;
  #reader: EntryReader;

  constructor(parts: LogReadsParts) {
    this.#parts = parts;
    this.#locator = parts.locator;
    this.#table = parts.locator.table;
    this.#cache = parts.cache;
    this.#reader = new EntryReader(parts);
  }

  /** Drops what was read ahead, after the files have changed or another log has taken their place. */
  reopen(paths: LogPaths): void {
    this.#reader = new EntryReader({ ...this.#parts, paths });
  }

  recentHeaderCrcAt(index: LogIndex): number | null {
    if (this.#table.knows(index)) return this.#table.headerCrcOf(index);
    const { base } = this.#locator;
    return index === base.index ? base.headerCrc : null;
  }

  async readHeaderCrc(index: LogIndex): Promise<number | null> {
    const known = this.recentHeaderCrcAt(index);
    if (known !== null || !this.#locator.has({ index })) return known;
    const [entry] = (await unlessGone(this.readEntries(index, index, 1))) ?? [];
    return entry === undefined ? this.recentHeaderCrcAt(index) : headerCrcOf(entry.bytes);
  }

  readEntries(from: LogIndex, to: LogIndex, sizeBytesMax: number, { waitsForRepair = true } = {}) {
    const read = (last: LogIndex) => this.#readEntries(from, last, sizeBytesMax);
    const place = { from, to, sizeBytesMax };
    return read(to).catch((error) =>
      this.#parts.repairs.readAgain(error, place, read, waitsForRepair),
    );
  }

  async #readEntries(
    from: LogIndex,
    to: LogIndex,
    sizeBytesMax: number,
  ): Promise<readonly StoredEntry[]> {
    assert(from <= to, 'a range has a first and a last entry', () => ({ from, to }));
    const { firstIndex } = this.#locator;
    if (from < firstIndex) throw new EntriesGone(`Entry ${from}`, firstIndex);
    assert(to <= this.#table.lastIndex, 'the last entry is in the log', () => ({ to }));
    const cached = this.#cache.within(from, to, sizeBytesMax);
    if (cached !== null) return cached;
    // An entry that is not durable may not even be written yet, but it is in the cache for the next call.
    return this.#reader.readEntries(
      from,
      LogIndex(Math.min(to, this.#parts.durableIndex())),
      sizeBytesMax,
    );
  }

  async readEntryAt(offset: PhysicalOffset): Promise<StoredEntry | null> {
    const isInHeader = offset % this.#parts.identity.segmentSizeBytes < SEGMENT_HEADER_SIZE_BYTES;
    if (isInHeader || !this.#locator.has({ offset })) return null;
    const read = () => this.#reader.readEntryAt(offset);
    const place = { physicalOffset: offset, sizeBytes: 1 };
    return (
      this.#cachedAt(offset) ??
      unlessGone(read().catch((error) => this.#parts.repairs.readAgain(error, place, read)))
    );
  }

  readRecord(physicalOffset: PhysicalOffset, sizeBytes: number): Promise<Uint8Array> {
    const read = () => this.#readRecord(physicalOffset, sizeBytes);
    return read().catch((error) =>
      this.#parts.repairs.readAgain(error, { physicalOffset, sizeBytes }, read),
    );
  }

  async #readRecord(physicalOffset: PhysicalOffset, sizeBytes: number): Promise<Uint8Array> {
    const table = this.#table;
    const { base, firstIndex } = this.#locator;
    if (physicalOffset < base.end)
      throw new EntriesGone(`The record at ${physicalOffset}`, firstIndex);
    if (physicalOffset >= table.base.end) {
      const index = table.indexAt(physicalOffset);
      if (index === null) fail('a record lies in an entry', { physicalOffset });
      const at = physicalOffset - table.offsetOf(index);
      if (at + sizeBytes > table.sizeOf(index)) {
        fail('a record ends in its entry', { physicalOffset, sizeBytes });
      }
      const cached = this.#cache.at(index);
      if (cached !== null) return cached.bytes.subarray(at, at + sizeBytes);
    }
    const fixedEnd = table.endOf(LogIndex(Math.max(this.#parts.fixedIndex(), table.base.index)));
    return this.#reader.readPart(physicalOffset, sizeBytes, fixedEnd);
  }

  #cachedAt(offset: PhysicalOffset): StoredEntry | null {
    const index = this.#table.indexAt(offset);
    return index === null ? null : this.#cache.at(index);
  }
}

async function unlessGone<T>(read: Promise<T>): Promise<T | null> {
  try {
    return await read;
  } catch (error) {
    if (error instanceof EntriesGone) return null;
    throw error;
  }
}
