/** Reads entries and records back from their segments and checks entries on the way. */
import { CorruptionError } from '../../base/errors.ts';
import { advance, type LogIndex, type PhysicalOffset } from '../../base/units.ts';
import { type Disk, DiskError } from '../../io/disk.ts';
import {
  decodeEntryHeader,
  isChainedTo,
  payloadProblem,
  storedSizeBytes,
} from '../../protocol/log/entry-codec.ts';
import type { EntryDesc } from '../../raft/entry.ts';
import { EntriesGone, type StoredEntry, type StoreIdentity } from './commit-log.ts';
import type { EntryLocator, EntryRange } from './index/entry-locator.ts';
import { type EntryPlace, isAfter } from './index/marks.ts';
import { VerifiedReads } from './index/verified-reads.ts';
import { type LogPaths, segmentStartOf } from './segments/log-paths.ts';
import { ReadAhead } from './segments/read-ahead.ts';
import type { StoreRules } from './store-rules.ts';

export interface EntryReaderParts {
  readonly disk: Disk;
  readonly paths: LogPaths;
  readonly identity: StoreIdentity;
  readonly locator: EntryLocator;
  readonly rules: StoreRules;
}

export class EntryReader {
  readonly #disk: Disk;
  readonly #paths: LogPaths;
  readonly #segmentSizeBytes: number;
  readonly #locator: EntryLocator;
  readonly #rules: StoreRules;
  readonly #ahead: ReadAhead;

  constructor(parts: EntryReaderParts) {
    this.#disk = parts.disk;
    this.#paths = parts.paths;
    this.#segmentSizeBytes = parts.identity.segmentSizeBytes;
    this.#locator = parts.locator;
    this.#rules = parts.rules;
    const verified = new VerifiedReads(
      parts.locator,
      (offset, sizeBytes) => this.#readBytes(offset, sizeBytes),
      (bytes, span, isWanted) => this.#check(bytes, span, isWanted),
    );
    this.#ahead = new ReadAhead((offset, sizeBytes) => verified.read(offset, sizeBytes));
  }

  /**
   * At least one entry, and as many up to `to` as fit the bound; one read per segment. Entries cut while the read was
   * under way are left out, so the answer can be shorter than asked, even empty.
   * @throws EntriesGone if a compaction removed them meanwhile.
   */
  readEntries(from: LogIndex, to: LogIndex, sizeBytesMax: number): Promise<readonly StoredEntry[]> {
    return this.#unlessGone({ index: from }, async () => {
      // The first span is not counted: most of it may lie before `from`.
      let spanSizeBytes = 0;
      const spans = await this.#locator.spans({ index: from }, (next) => {
        spanSizeBytes += next.sizeBytes;
        return next.before.index < to && spanSizeBytes <= sizeBytesMax;
      });
      let sizeBytes = 0;
      return this.#readSpans(spans, (entry) => {
        if (entry.index < from || entry.index > to) return false;
        sizeBytes += storedSizeBytes(entry);
        return entry.index === from || sizeBytes <= sizeBytesMax;
      });
    });
  }

  /** The entry that holds the byte. @throws EntriesGone */
  readEntryAt(offset: PhysicalOffset): Promise<StoredEntry | null> {
    return this.#unlessGone({ offset }, async () => {
      const spans = await this.#locator.spans({ offset }, () => false);
      const [entry = null] = await this.#readSpans(
        spans,
        ({ physicalOffset, sizeBytes }) =>
          physicalOffset <= offset && offset < physicalOffset + sizeBytes,
      );
      return entry;
    });
  }

  /**
   * Reads and verifies part of an entry. The caller must not modify the bytes.
   * @param fixedEnd entries up to here are durable and never change
   * @throws EntriesGone, also when it is removed meanwhile.
   */
  readPart(
    offset: PhysicalOffset,
    sizeBytes: number,
    fixedEnd: PhysicalOffset,
  ): Uint8Array | Promise<Uint8Array> {
    const loaded = this.#ahead.loaded(offset, sizeBytes);
    if (loaded !== null) return loaded;
    const segmentEnd = segmentStartOf(offset, this.#segmentSizeBytes) + this.#segmentSizeBytes;
    const limit = Math.min(fixedEnd, segmentEnd);
    return this.#unlessGone({ offset }, () => this.#ahead.read(offset, sizeBytes, limit));
  }

  /** Reading a file while it is removed can give any error or wrong bytes, so the base is checked afterwards. */
  async #unlessGone<T>(place: EntryPlace, read: () => Promise<T>): Promise<T> {
    try {
      const result = await read();
      if (isAfter(place, this.#locator.base)) return result;
    } catch (error) {
      if (!(error instanceof CorruptionError) || isAfter(place, this.#locator.base)) throw error;
    }
    const what = 'index' in place ? `Entry ${place.index}` : `The record at ${place.offset}`;
    throw new EntriesGone(what, this.#locator.firstIndex);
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
      const message = `Cannot read ${path} at byte ${position}: ${error.message}`;
      throw new CorruptionError(message, { cause: error });
    }
  }

  async #readSpans(
    spans: readonly EntryRange[],
    isWanted: (entry: EntryDesc) => boolean,
  ): Promise<readonly StoredEntry[]> {
    const entries: StoredEntry[] = [];
    let start = 0;
    let bytes: Uint8Array = new Uint8Array(0);
    for (const span of spans) {
      if (span.offset >= start + bytes.length) {
        const segmentEnd =
          segmentStartOf(span.offset, this.#segmentSizeBytes) + this.#segmentSizeBytes;
        const last = spans.findLast(({ offset }) => offset < segmentEnd) ?? span;
        start = span.offset;
        bytes = await this.#readBytes(span.offset, last.offset + last.sizeBytes - start);
      }
      // The entries may have been cut during the read, which is not damage.
      if (!this.#locator.holds(span.last)) break;
      const at = span.offset - start;
      for (const entry of this.#check(bytes.subarray(at, at + span.sizeBytes), span, isWanted)) {
        entries.push(entry);
      }
    }
    return entries;
  }

  /**
   * The span's last header is known, and each header names the one before it. Only the payloads of wanted entries are
   * checked, so that a damaged payload does not take its neighbours with it.
   */
  #check(
    bytes: Uint8Array,
    span: EntryRange,
    isWanted: (entry: EntryDesc) => boolean,
  ): StoredEntry[] {
    const entries: StoredEntry[] = [];
    let { index, headerCrc } = span.before;
    for (let at = 0; index < span.last.index;) {
      index = advance(index, 1);
      const decoded = decodeEntryHeader(bytes, at);
      if (decoded.kind !== 'header') throw this.#damage(index, span, at, decoded.kind);
      const { header } = decoded;
      const { desc } = header;
      const isChained = at === 0 || isChainedTo(header, headerCrc);
      headerCrc = header.headerCrc;
      if (!isChained || (index === span.last.index && headerCrc !== span.last.headerCrc)) {
        throw this.#damage(index, span, at, `entry ${desc.index}`);
      }
      if (isWanted(desc)) {
        const stored = bytes.subarray(at, at + storedSizeBytes(desc));
        const isWhole = stored.length === storedSizeBytes(desc);
        const problem = isWhole ? payloadProblem(stored, desc) : 'tooShort';
        if (problem !== null && !this.#rules.forgives(problem)) {
          throw this.#damage(index, span, at, problem);
        }
        entries.push({ desc, bytes: stored });
      }
      at += desc.sizeBytes;
    }
    return entries;
  }

  #damage(index: LogIndex, { offset }: EntryRange, at: number, found: string): CorruptionError {
    const path = this.#paths.segment(segmentStartOf(offset, this.#segmentSizeBytes));
    return new CorruptionError(
      `Cannot read entry ${index} from ${path} (physical offset ${offset + at}): found ${found}`,
    );
  }
}
