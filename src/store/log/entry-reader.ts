/** Reads entries and records back from their segments and checks entries on the way. */
import { CorruptionError } from '../../base/errors.ts';
import { advance, type LogIndex, type PhysicalOffset } from '../../base/units.ts';
import { type Disk, DiskError } from '../../io/disk.ts';
import { decodeEntryHeader, verifyEntry } from '../../protocol/log/entry-codec.ts';
import { EntriesGone, type StoredEntry, type StoreIdentity } from './commit-log.ts';
import type { EntryTable } from './segments/entry-table.ts';
import { type LogPaths, segmentStartOf } from './segments/log-paths.ts';
import { ReadAhead } from './segments/read-ahead.ts';
import { type EntryExtent, extentOf, VerifiedReads } from './segments/verified-reads.ts';
import type { StoreRules } from './store-rules.ts';

export interface EntryReaderParts {
  readonly disk: Disk;
  readonly paths: LogPaths;
  readonly identity: StoreIdentity;
  readonly table: EntryTable;
  readonly rules: StoreRules;
}

export class EntryReader {
  readonly #disk: Disk;
  readonly #paths: LogPaths;
  readonly #segmentSizeBytes: number;
  readonly #table: EntryTable;
  readonly #rules: StoreRules;
  readonly #ahead: ReadAhead;

  constructor(parts: EntryReaderParts) {
    this.#disk = parts.disk;
    this.#paths = parts.paths;
    this.#segmentSizeBytes = parts.identity.segmentSizeBytes;
    this.#table = parts.table;
    this.#rules = parts.rules;
    const verified = new VerifiedReads(
      parts.table,
      (offset, sizeBytes) => this.#readBytes(offset, sizeBytes),
      (bytes, entry) => this.#check(bytes, entry),
    );
    this.#ahead = new ReadAhead((offset, sizeBytes) => verified.read(offset, sizeBytes));
  }

  /** The last of the entries from `from` to `to` that fit in the bound; at least `from`. */
  lastWithin(from: LogIndex, to: LogIndex, sizeBytesMax: number): LogIndex {
    let last = from;
    let sizeBytes = this.#table.storedSizeOf(from);
    while (last < to) {
      const next = advance(last, 1);
      sizeBytes += this.#table.storedSizeOf(next);
      if (sizeBytes > sizeBytesMax) break;
      last = next;
    }
    return last;
  }

  /**
   * One read per segment. Entries cut while the read was under way are left out, so the answer
   * can be shorter than asked, even empty.
   * @throws EntriesGone if a compaction removed them meanwhile.
   */
  async readEntries(from: LogIndex, to: LogIndex): Promise<readonly StoredEntry[]> {
    const entries: StoredEntry[] = [];
    let next = from;
    while (next <= to && this.#table.has(next)) {
      const last = this.#lastInSegment(next, to);
      const run = await this.#unlessGone(next, () => this.#readRun(next, last));
      entries.push(...run);
      if (run.length < last - next + 1) break;
      next = advance(last, 1);
    }
    return entries;
  }

  /**
   * Reads and verifies part of the entry `index`. The caller must not modify the bytes.
   * @param lastFixed entries up to this one are durable and never change
   * @throws EntriesGone, also when it is removed meanwhile.
   */
  readPart(
    index: LogIndex,
    offset: PhysicalOffset,
    sizeBytes: number,
    lastFixed: LogIndex,
  ): Uint8Array | Promise<Uint8Array> {
    const loaded = this.#ahead.loaded(offset, sizeBytes);
    if (loaded !== null) return loaded;
    const segmentEnd = segmentStartOf(offset, this.#segmentSizeBytes) + this.#segmentSizeBytes;
    const limit = Math.min(this.#table.endOf(lastFixed), segmentEnd);
    return this.#unlessGone(index, () => this.#ahead.read(offset, sizeBytes, limit));
  }

  /** Reading a file while it is removed can give any error or wrong bytes, so the base is checked afterwards. */
  async #unlessGone<T>(index: LogIndex, read: () => Promise<T>): Promise<T> {
    try {
      const result = await read();
      if (index > this.#table.base.index) return result;
    } catch (error) {
      if (!(error instanceof CorruptionError) || index > this.#table.base.index) throw error;
    }
    throw new EntriesGone(`Entry ${index}`, this.#table.firstIndex);
  }

  async #readBytes(offset: PhysicalOffset, sizeBytes: number): Promise<Uint8Array> {
    const segment = segmentStartOf(offset, this.#segmentSizeBytes);
    const path = this.#paths.segment(segment);
    const bytes = await this.#read(path, offset - segment, sizeBytes);
    if (bytes.length === sizeBytes) return bytes;
    throw new CorruptionError(
      `Cannot read ${path} at byte ${offset - segment}: it holds ${bytes.length} of ${sizeBytes} bytes`,
    );
  }

  /** An unreadable sector is treated as rot: the other replicas have the bytes. */
  async #read(path: string, position: number, sizeBytes: number): Promise<Uint8Array> {
    try {
      return await this.#disk.read(path, position, sizeBytes);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      const sentence = `Cannot read ${path} at byte ${position}: ${error.message}`;
      throw new CorruptionError(sentence, { cause: error });
    }
  }

  #lastInSegment(from: LogIndex, to: LogIndex): LogIndex {
    const segment = segmentStartOf(this.#table.offsetOf(from), this.#segmentSizeBytes);
    const segmentEnd = segment + this.#segmentSizeBytes;
    let last = from;
    while (last < to && this.#table.has(advance(last, 1))) {
      if (this.#table.offsetOf(advance(last, 1)) >= segmentEnd) break;
      last = advance(last, 1);
    }
    return last;
  }

  async #readRun(from: LogIndex, to: LogIndex): Promise<readonly StoredEntry[]> {
    const start = this.#table.offsetOf(from);
    const end = this.#table.offsetOf(to) + this.#table.storedSizeOf(to);
    const wanted: EntryExtent[] = [];
    for (let index = from; index <= to; index = advance(index, 1)) {
      wanted.push(extentOf(this.#table, index));
    }
    const bytes = await this.#readBytes(start, end - start);
    const entries: StoredEntry[] = [];
    for (const entry of wanted) {
      const { index, offset, sizeBytes, headerCrc } = entry;
      // The entry may have been cut during the read, which is not damage.
      const isCurrent = this.#table.has(index) && this.#table.headerCrcOf(index) === headerCrc;
      if (!isCurrent) break;
      entries.push(this.#check(bytes.subarray(offset - start, offset - start + sizeBytes), entry));
    }
    return entries;
  }

  #check(bytes: Uint8Array, { index, offset, headerCrc }: EntryExtent): StoredEntry {
    const verified = verifyEntry(bytes);
    const isForgiven = verified.kind !== 'entry' && this.#rules.forgives(verified.kind);
    const decoded = isForgiven ? decodeEntryHeader(bytes) : null;
    const result =
      decoded?.kind === 'header' ? { kind: 'entry' as const, header: decoded.header } : verified;
    if (result.kind === 'entry' && result.header.headerCrc === headerCrc) {
      return { desc: result.header.desc, bytes };
    }
    const found = result.kind === 'entry' ? `entry ${result.header.desc.index}` : result.kind;
    const path = this.#paths.segment(segmentStartOf(offset, this.#segmentSizeBytes));
    throw new CorruptionError(
      `Cannot read entry ${index} from ${path} (physical offset ${offset}): found ${found}`,
    );
  }
}
