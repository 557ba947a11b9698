/**
 * The log as this replica holds it in memory: every entry it has appended, durable or not, above the
 * base. The base is the last entry that a snapshot covers. We know its term and where it ends; about
 * earlier entries we know only that they were committed.
 *
 *   base |---- old ----|---- recent ----| last
 *
 * Only recent entries have descriptors. For an old one we know the term, and roughly where it ends (ADR-21).
 *
 * Invariants (N4, H16):
 * - Indices are contiguous from `baseIndex + 1`, terms do not decrease, from the base on.
 * - Each entry starts where its predecessor ends, after the segment header at the start of a
 *   segment, and lies in one segment. The first one starts where the base ends.
 * - An entry that is gone and an entry that never was are never the same answer.
 *
 * Not here: what is durable (durability.ts), committed (core-state.ts) or justified to cut (rules.ts).
 */
import { assert } from '../base/assert.ts';
import { advance, LogIndex, PhysicalOffset, type Term } from '../base/units.ts';
import type { TermLookup } from './core-types.ts';
import {
  ENTRY_HEADER_SIZE_BYTES,
  type EntryDesc,
  type EntryId,
  type Landmark,
  type LogOutline,
  NO_OLD_ENTRIES,
  type Placement,
  placeEntry,
  type SnapshotDesc,
  skipSegmentHeader,
} from './entry.ts';
import { EntryColumns } from './entry-columns.ts';
import { TermRuns } from './term-runs.ts';

export class LogView {
  readonly #segmentSizeBytes: number;
  #columns: EntryColumns;
  #terms: TermRuns;
  #base: Landmark;
  /** The ends of the segments between the base and `#lastOld`, ascending. */
  #landmarks: Landmark[];
  /** The last old entry, or the base if no entry is old. */
  #lastOld: Landmark;

  /** @param entries the entries after the outline */
  constructor(
    segmentSizeBytes: number,
    base: SnapshotDesc,
    entries: readonly EntryDesc[],
    outline: LogOutline = NO_OLD_ENTRIES,
  ) {
    this.#segmentSizeBytes = segmentSizeBytes;
    this.#base = { index: base.last.index, end: base.endOffset };
    this.#landmarks = [...outline.landmarks];
    this.#lastOld = outline.landmarks.at(-1) ?? this.#base;
    this.#columns = new EntryColumns(this.#lastOld.index);
    this.#terms = new TermRuns(base.last);
    for (const { index, term } of outline.termStarts) this.#terms.append(index, term);
    for (const entry of entries) this.append(entry);
  }

  /** The base of the log: the entries up to here are gone. 0: nothing was ever removed. */
  get baseIndex(): LogIndex {
    return this.#base.index;
  }

  /** Entries up to this index have no descriptor in memory. It is never below the base. */
  get lastOldIndex(): LogIndex {
    return this.#lastOld.index;
  }

  /** Index of the first entry, or of the next one if the log is empty. */
  get firstIndex(): LogIndex {
    return advance(this.#base.index, 1);
  }

  /** The base index if the log is empty. */
  get lastIndex(): LogIndex {
    return LogIndex(this.#columns.endRow); // the row of the entry to come is one below its index
  }

  /** The term of the base for an empty log. */
  get lastTerm(): Term {
    return this.#terms.lastTerm;
  }

  get last(): EntryId {
    return { term: this.lastTerm, index: this.lastIndex };
  }

  /** One past the last byte of the last entry, or of the base if the log is empty. */
  get endOffset(): PhysicalOffset {
    return this.endOffsetOf(this.lastIndex);
  }

  /** Where the next header starts. */
  get nextOffset(): PhysicalOffset {
    return skipSegmentHeader(this.endOffset, this.#segmentSizeBytes);
  }

  /** Where a payload of this size would go now. */
  place(payloadSizeBytes: number): Placement {
    return placeEntry(this.endOffset, payloadSizeBytes, this.#segmentSizeBytes);
  }

  append(entry: EntryDesc): void {
    const { index, physicalOffset, sizeBytes } = entry;
    assert(index === this.lastIndex + 1, 'entries are contiguous', () => entry);
    assert(
      physicalOffset === this.nextOffset,
      'an entry starts at the end of the log',
      () => entry,
    );
    assert(sizeBytes >= ENTRY_HEADER_SIZE_BYTES, 'an entry has a header', () => entry);
    const room = this.#segmentSizeBytes - (physicalOffset % this.#segmentSizeBytes);
    assert(sizeBytes <= room, 'an entry lies in one segment', () => entry);

    this.#terms.append(index, entry.term);
    this.#columns.push(entry);
  }

  /** Drops `index` and all after it. */
  truncateFrom(index: LogIndex): void {
    const isInside = index > this.#lastOld.index && index <= this.lastIndex;
    assert(isInside, 'a cut is inside the log', () => ({ index, baseIndex: this.#base.index }));
    this.#terms.truncateFrom(index);
    this.#columns.shrinkTo(rowOf(index));
  }

  /** Forgets the entries up to `through`, which becomes the base; nothing if they are gone already. */
  compactTo(through: LogIndex): void {
    if (through <= this.#base.index) return;
    this.#base = { index: through, end: this.endOffsetOf(through) };
    this.#landmarks = this.#landmarks.filter(({ index }) => index > through);
    this.#terms.forgetBefore(through);
    if (through > this.#lastOld.index) this.#dropDescriptors(this.#base);
  }

  /** Drops the descriptors of the entries that end at least `recentSizeBytes` before the end of entry `fixed`. */
  age(fixed: LogIndex, recentSizeBytes: number): void {
    if (fixed <= this.#lastOld.index) return;
    const endMax = this.endOffsetOf(fixed) - recentSizeBytes;
    let last = this.#lastOld;
    for (let index = advance(last.index, 1); index <= fixed; index = advance(index, 1)) {
      const end = this.#columns.endOffsetAt(rowOf(index));
      if (end > endMax) break;
      last = { index, end };
      if (end % this.#segmentSizeBytes === 0) this.#landmarks.push(last);
    }
    if (last !== this.#lastOld) this.#dropDescriptors(last);
  }

  /** Replaces the whole log, including the entries above the new base. */
  resetTo(base: SnapshotDesc): void {
    this.#base = { index: base.last.index, end: base.endOffset };
    this.#landmarks = [];
    this.#lastOld = this.#base;
    this.#columns = new EntryColumns(rowOf(this.firstIndex));
    this.#terms = new TermRuns(base.last);
  }

  termAt(index: LogIndex): TermLookup {
    if (index < this.#base.index) return 'compacted';
    return index <= this.lastIndex ? this.#terms.termOf(index) : 'absent';
  }

  /** Requires an index of the log, or the base. */
  idAt(index: LogIndex): EntryId {
    this.#assertKnown(index);
    return { term: this.#terms.termOf(index), index };
  }

  /** @returns null unless the entry is recent */
  entryAt(index: LogIndex): EntryDesc | null {
    if (index <= this.#lastOld.index || index > this.lastIndex) return null;
    const { type, physicalOffset, sizeBytes, payloadSizeBytes, payloadCrc } = this.#columns.at(
      rowOf(index),
    );
    const term = this.#terms.termOf(index);
    return { index, term, type, physicalOffset, sizeBytes, payloadSizeBytes, payloadCrc };
  }

  /**
   * One past the last byte of the entry. Requires an index of the log, or the base. For an old entry inside a
   * segment it is interpolated, which is good enough for a peer's lag.
   */
  endOffsetOf(index: LogIndex): PhysicalOffset {
    this.#assertKnown(index);
    if (index > this.#lastOld.index) return this.#columns.endOffsetAt(rowOf(index));
    if (index === this.#lastOld.index) return this.#lastOld.end;
    const left = this.#landmarks.findLast((each) => each.index <= index) ?? this.#base;
    const right = this.#landmarks.find((each) => each.index > index) ?? this.#lastOld;
    const share = (index - left.index) / (right.index - left.index);
    return PhysicalOffset(left.end + Math.floor(share * (right.end - left.end)));
  }

  /** The entry's size in the window of entries without an outcome. A filler is never proposed, so it does not count. */
  proposedSizeBytesOf(index: LogIndex): number {
    const row = rowOf(index);
    return this.#columns.isFillerAt(row) ? 0 : this.#columns.sizeBytesAt(row);
  }

  /** Recent entries from `from` on: at least one if there is one, else as many as the limit allows. */
  entriesFrom(from: LogIndex, sizeBytesMax: number): readonly EntryDesc[] {
    assert(from > this.#lastOld.index, 'only recent entries have descriptors', () => ({ from }));
    return entriesWithin(sizeBytesMax, (place) => this.entryAt(advance(from, place)));
  }

  /**
   * Where two logs may agree at most, given that the other has `term` at `index` (Raft 5.3). Never
   * below the base: we do not know what lies there. For a follower that is exact, since its base is
   * committed and so in every leader's log. For a leader the base means "there, or further down": if
   * the peer then has no entry equal to the base, only a snapshot helps.
   */
  hintFor(other: EntryId): EntryId {
    const bound = LogIndex(Math.min(other.index, this.lastIndex));
    return this.idAt(this.#terms.lastIndexAtMost(other.term, bound));
  }

  #dropDescriptors(through: Landmark): void {
    this.#columns.forgetBefore(rowOf(advance(through.index, 1)));
    this.#lastOld = through;
  }

  #assertKnown(index: LogIndex): void {
    assert(index >= this.#base.index && index <= this.lastIndex, 'the index is in the log', () => ({
      index,
      baseIndex: this.#base.index,
      lastIndex: this.lastIndex,
    }));
  }
}

/** Rows are numbered from 0, entries from 1. */
function rowOf(index: LogIndex): number {
  return index - 1;
}

/** The first entries of a list, as many as the limit allows, and at least one. `at` gives null past its end. */
export function entriesWithin(
  sizeBytesMax: number,
  at: (place: number) => EntryDesc | null,
): readonly EntryDesc[] {
  const entries: EntryDesc[] = [];
  let sizeBytes = 0;
  for (let entry = at(0); entry !== null; entry = at(entries.length)) {
    sizeBytes += carriedSizeBytes(entry);
    if (entries.length > 0 && sizeBytes > sizeBytesMax) break;
    entries.push(entry);
  }
  return entries;
}

/** What an entry costs on the wire: a filler travels as its header, the rest being zeros. */
export function carriedSizeBytes(entry: EntryDesc): number {
  return entry.type === 'filler' ? ENTRY_HEADER_SIZE_BYTES : entry.sizeBytes;
}
