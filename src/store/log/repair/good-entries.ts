/**
 * Reads the good entries of a damaged log: from its intact prefix, and from the runs after its holes.
 */
import { CorruptionError } from '../../../base/errors.ts';
import { advance, LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import { skipSegmentHeader } from '../../../raft/entry.ts';
import type { StoredEntry } from '../commit-log.ts';
import type { EntryLocator } from '../index/entry-locator.ts';
import type { EntryTable } from '../segments/entry-table.ts';
import { type LogPaths, segmentStartOf } from '../segments/log-paths.ts';
import type { Mark, Region } from '../startup/region.ts';
import { examineEntry } from '../walk/examine-entry.ts';
import { SegmentReader } from '../walk/segment-reader.ts';
import { wholeSource } from '../walk/segment-source.ts';
import {
  NOTHING_COMMITTED,
  type RepairAnswer,
  type RepairRange,
  unlessRotten,
} from './repair-source.ts';

export interface GoodEntriesParts {
  readonly disk: Pick<Disk, 'read'>;
  readonly paths: LogPaths;
  readonly segmentSizeBytes: number;
  /** The intact prefix. */
  readonly locator: EntryLocator;
}

export class GoodEntries {
  readonly #parts: GoodEntriesParts;

  constructor(parts: GoodEntriesParts) {
    this.#parts = parts;
  }

  /** Answers a peer. A run after a hole may be stale, so the peer must check it by its chain. */
  async answer(
    provenCommitIndex: LogIndex,
    regions: readonly Region[],
    range: RepairRange,
  ): Promise<RepairAnswer> {
    const { table, firstIndex } = this.#parts.locator;
    const anchor = range.anchor === 'first' ? range.from : range.to;
    if (anchor > table.lastIndex) {
      const region = regions.find(({ tip }) => tip.index >= anchor);
      const entries = await unlessRotten(async () =>
        region === undefined ? [] : this.#ofRegion(region, range),
      );
      return { entries, committed: NOTHING_COMMITTED, firstIndex };
    }
    const index = LogIndex(Math.min(provenCommitIndex, table.lastIndex));
    const committed = { index, term: table.termOf(index) };
    const entries = await unlessRotten(() => this.#ofPrefix(range));
    return { entries, committed, firstIndex };
  }

  async #ofPrefix(range: RepairRange): Promise<readonly StoredEntry[]> {
    const { locator } = this.#parts;
    const { table } = locator;
    let from = LogIndex(Math.max(range.from, locator.firstIndex));
    if (range.anchor === 'first' && from !== range.from) return [];
    const to = LogIndex(Math.min(range.to, table.lastIndex));
    if (from > to || (range.anchor === 'last' && to !== range.to)) return [];
    if (range.anchor === 'last') {
      const firstRecent = LogIndex(Math.max(from, table.firstIndex));
      from = table.has(to) ? firstWithin(table, firstRecent, to, range.sizeBytesMax) : from;
    }
    // An answer that ends with an old entry begins with that entry's span.
    const isOldAnchor = range.anchor === 'last' && !table.has(to);
    const [span] = await locator.spans({ index: isOldAnchor ? to : from }, () => false);
    if (span === undefined) return [];
    const mark = { index: advance(span.before.index, 1), physicalOffset: span.offset };
    return this.#walk(mark, { ...range, from, to });
  }

  async #ofRegion(region: Region, range: RepairRange): Promise<readonly StoredEntry[]> {
    const anchor = range.anchor === 'first' ? range.from : range.to;
    if (anchor < region.firstIndex || anchor > region.tip.index) return [];
    const mark = region.marks.findLast(({ index }) => index <= anchor);
    if (mark === undefined) return [];
    const to = LogIndex(Math.min(range.to, region.tip.index));
    const from = LogIndex(Math.max(range.from, mark.index));
    return this.#walk(mark, { ...range, from, to });
  }

  /** Reads and checks entries from a mark on. If not all fit, keeps those next to the anchor. */
  async #walk(mark: Mark, range: RepairRange): Promise<readonly StoredEntry[]> {
    const { segmentSizeBytes } = this.#parts;
    const entries: StoredEntry[] = [];
    let sizeBytes = 0;
    let place = mark.physicalOffset;
    let reader = this.#readerAt(place);
    for (let index = mark.index; index <= range.to; index = advance(index, 1)) {
      const entry = await entryAt(reader, place);
      if (entry?.desc.index !== index) throw new CorruptionError(`Entry ${index} is damaged`);
      const end = advance(place, entry.desc.sizeBytes);
      place = skipSegmentHeader(end, segmentSizeBytes);
      if (place !== end && index < range.to) reader = this.#readerAt(place);
      if (index < range.from) continue;
      sizeBytes += entry.bytes.length;
      if (sizeBytes > range.sizeBytesMax && entries.length > 0 && range.anchor === 'first') break;
      entries.push(entry);
      while (sizeBytes > range.sizeBytesMax && entries.length > 1) {
        sizeBytes -= entries.shift()?.bytes.length ?? 0;
      }
    }
    return entries;
  }

  #readerAt(place: PhysicalOffset): SegmentReader {
    const { disk, paths, segmentSizeBytes } = this.#parts;
    const startOffset = segmentStartOf(place, segmentSizeBytes);
    const file = { path: paths.segment(startOffset), startOffset, sizeBytes: segmentSizeBytes };
    return new SegmentReader(wholeSource(disk, file));
  }
}

/** @returns null if no good entry starts there */
async function entryAt(reader: SegmentReader, place: PhysicalOffset): Promise<StoredEntry | null> {
  const found = await examineEntry(reader, place - reader.startOffset, null);
  if (found.kind !== 'entry') return null;
  // A filler's zeros are not sent, so damage among them does not matter here.
  if (found.damage !== null && found.damage.kind !== 'badFiller') return null;
  return { desc: found.header.desc, bytes: found.bytes.slice() };
}

/** The first of the entries up to `to` that fit in the bound together; at least `to`. */
function firstWithin(
  table: EntryTable,
  from: LogIndex,
  to: LogIndex,
  sizeBytesMax: number,
): LogIndex {
  let first = to;
  let sizeBytes = table.storedSizeOf(to);
  while (first > from) {
    sizeBytes += table.storedSizeOf(advance(first, -1));
    if (sizeBytes > sizeBytesMax) break;
    first = advance(first, -1);
  }
  return first;
}
