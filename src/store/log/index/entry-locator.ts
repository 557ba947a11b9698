/**
 * Where the entries of a log lie (ADR-21).
 *
 *   base |---- old: sparse index ----|---- recent: entry table ----| last
 *
 * Both answer with spans: runs of entries between two known tips. A recent entry is a span of its own. The header CRC
 * at the end of a span identifies every entry in it, so a stale entry with valid checksums is found there too (H5).
 */
import { advance, LogIndex, PhysicalOffset } from '../../../base/units.ts';
import {
  ENTRY_HEADER_SIZE_BYTES,
  type EntryDesc,
  type EntryId,
  type LogOutline,
  skipSegmentHeader,
} from '../../../raft/entry.ts';
import type { Tip } from '../commit-log.ts';
import type { IndexSizes } from '../limits.ts';
import { EntryTable } from '../segments/entry-table.ts';
import { type LogPaths, segmentStartOf } from '../segments/log-paths.ts';
import type { ConfigPayload } from './index-file.ts';
import { type EntryPlace, isAfter, type Marks } from './marks.ts';
import type { SegmentIndex } from './segment-index.ts';
import { SparseIndex, type SparseIndexParts } from './sparse-index.ts';

/** Consecutive entries of one segment. */
export interface EntryRange {
  readonly before: Tip;
  readonly last: Tip;
  /** Where the first entry starts. */
  readonly offset: PhysicalOffset;
  /** The size excludes the zeros of a filler. */
  readonly sizeBytes: number;
}

export class EntryLocator {
  /** The recent entries. Its base is the last old entry, or the base of the log. */
  readonly table: EntryTable;
  readonly index: SparseIndex;
  readonly #segmentSizeBytes: number;
  readonly #sizes: IndexSizes;
  /** The config entries among the recent ones. */
  #configs: ConfigPayload[] = [];

  constructor(parts: SparseIndexParts, paths: LogPaths, base: Tip) {
    this.table = new EntryTable(base);
    this.index = new SparseIndex(parts, paths, base);
    this.#segmentSizeBytes = parts.segmentSizeBytes;
    this.#sizes = parts.sizes;
  }

  /** The entry before the first one of the log. */
  get base(): Tip {
    return this.index.base;
  }

  get firstIndex(): LogIndex {
    return advance(this.base.index, 1);
  }

  get outline(): LogOutline {
    const { segments } = this.index;
    return {
      termStarts: segments.flatMap(({ termStarts }) => termStarts),
      landmarks: segments.map(({ last }) => last),
    };
  }

  has(place: EntryPlace): boolean {
    return isAfter(place, this.base) && !isAfter(place, this.table.tipAt(this.table.lastIndex));
  }

  /** Whether an entry that was in the log still is: neither cut nor removed. */
  holds({ index, term, headerCrc }: Tip): boolean {
    if (this.table.has(index)) return this.table.headerCrcOf(index) === headerCrc;
    // Index and term identify an entry (Raft 5.3).
    return this.has({ index }) && this.index.termAt(index) === term;
  }

  /** The entry before each segment that holds entries, ascending. */
  segmentBases(): readonly Tip[] {
    const { table } = this;
    const size = this.#segmentSizeBytes;
    const bases = this.index.segments.map(({ before }) => before);
    for (let start = this.base.end + bases.length * size; start < table.end; start += size) {
      bases.push(table.tipAt(table.indexAt(PhysicalOffset(start)) ?? table.base.index));
    }
    return bases;
  }

  append(desc: EntryDesc, headerCrc: number, bytes: Uint8Array): void {
    this.table.append(desc, headerCrc);
    if (desc.type !== 'config') return;
    const end = ENTRY_HEADER_SIZE_BYTES + desc.payloadSizeBytes;
    const payload = Uint8Array.from(bytes.subarray(ENTRY_HEADER_SIZE_BYTES, end));
    this.#configs.push({ index: desc.index, payload });
  }

  truncateFrom(from: LogIndex): void {
    this.table.truncateFrom(from);
    this.#configs = this.#configs.filter(({ index }) => index < from);
  }

  /** Forgets the entries up to the end of a segment at once. Resolves when their index files are gone. */
  compactTo(base: Tip): Promise<void> {
    this.table.compactTo(base.index);
    this.#configs = this.#configs.filter(({ index }) => index > base.index);
    return this.index.compactTo(base);
  }

  resetTo(base: Tip, paths: LogPaths): void {
    this.table.resetTo(base);
    this.#configs = [];
    this.index.resetTo(base, paths);
  }

  /** Extends a log that ends at a segment boundary with the stored index of the next segment. */
  adopt(segment: SegmentIndex): void {
    // The adopted index was made of committed entries, so the entries before them are committed too.
    this.#indexUpTo(this.table.end);
    this.index.adopt(segment);
    this.table.resetTo(segment.last);
  }

  /**
   * Moves the entries that lie far enough before `fixed` from the table to the index.
   * @param fixed committed and durable
   * @returns whether it is time to save the index
   */
  age(fixed: LogIndex): boolean {
    const { table } = this;
    return table.has(fixed) && this.#indexUpTo(table.endOf(fixed) - this.#sizes.recentSizeBytes);
  }

  /**
   * The span that holds the entry, and the following ones for as long as `isWanted` says so.
   * Empty if the entry is not in the log; shorter if the log changes meanwhile.
   */
  async spans(
    first: EntryPlace,
    isWanted: (next: EntryRange) => boolean,
  ): Promise<readonly EntryRange[]> {
    const spans: EntryRange[] = [];
    for (let place = first; this.has(place);) {
      const isRecent = isAfter(place, this.table.base);
      for (const span of isRecent ? this.#recentSpans(place) : await this.#oldSpans(place)) {
        if (spans.length > 0 && !isWanted(span)) return spans;
        spans.push(span);
        place = { index: advance(span.last.index, 1) };
      }
    }
    return spans;
  }

  *#recentSpans(place: EntryPlace): Iterable<EntryRange> {
    const { table } = this;
    const first =
      'index' in place ? place.index : (table.indexAt(place.offset) ?? table.firstIndex);
    let before = table.tipAt(advance(first, -1));
    for (let index = first; index <= table.lastIndex; index = advance(index, 1)) {
      const last = table.tipAt(index);
      yield { before, last, offset: table.offsetOf(index), sizeBytes: table.storedSizeOf(index) };
      before = last;
    }
  }

  /** The spans from `place` to the end of its page of marks. */
  async #oldSpans(place: EntryPlace): Promise<Iterable<EntryRange>> {
    const segment = this.index.segmentAt(place);
    const page = await this.index.pageAt(segment, place);
    return this.#spansOfPage(segment, page, page.lastBefore(place));
  }

  *#spansOfPage(segment: SegmentIndex, page: Marks, from: number): Iterable<EntryRange> {
    let before = segment.tipOf(page.at(from));
    for (let at = from + 1; at < page.count; at++) {
      const last = segment.tipOf(page.at(at));
      const offset = skipSegmentHeader(before.end, this.#segmentSizeBytes);
      const hasFiller = segment.fillerSizeBytes > 0 && last.end % this.#segmentSizeBytes === 0;
      const zeroSizeBytes = hasFiller ? segment.fillerSizeBytes - ENTRY_HEADER_SIZE_BYTES : 0;
      yield { before, last, offset, sizeBytes: last.end - offset - zeroSizeBytes };
      before = last;
    }
  }

  /** A span is as many entries as fit the stride, or one larger entry. Only spans that cannot grow are indexed. */
  #indexUpTo(endMax: number): boolean {
    const { table } = this;
    const size = this.#segmentSizeBytes;
    let isSaveDue = false;
    while (table.base.end < endMax) {
      const offset = table.offsetOf(table.firstIndex);
      const segmentEnd = segmentStartOf(offset, size) + size;
      const bound = PhysicalOffset(Math.min(offset + this.#sizes.strideSizeBytes, segmentEnd));
      if (bound > endMax) break;
      const touched = table.indexAt(bound) ?? table.firstIndex;
      const fitting = table.endOf(touched) <= bound ? touched : touched - 1;
      const last = table.tipAt(LogIndex(Math.max(fitting, table.firstIndex)));
      if (last.end > endMax) break;
      if (this.#indexThrough(last)) isSaveDue = true;
    }
    return isSaveDue;
  }

  #indexThrough(last: Tip): boolean {
    const { table } = this;
    const before = table.base;
    const termStarts: EntryId[] = [];
    for (let { index, term } = before; term < last.term;) {
      index = advance(index, 1);
      if (table.termOf(index) === term) continue;
      term = table.termOf(index);
      termStarts.push({ index, term });
    }
    const configs = this.#configs.filter(({ index }) => index <= last.index);
    this.#configs.splice(0, configs.length);
    const sizeBytes = table.sizeOf(last.index);
    const fillerSizeBytes = table.storedSizeOf(last.index) < sizeBytes ? sizeBytes : 0;
    table.compactTo(last.index);
    return this.index.add(before, { last, fillerSizeBytes, termStarts, configs });
  }
}
