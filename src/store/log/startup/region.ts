/**
 * Runs of good entries after damage. Memory is bounded: beyond REGION_COUNT_MAX runs, each new one replaces the
 * last, which merges the holes between them.
 */
import { advance, type LogIndex, type PhysicalOffset, type Term } from '../../../base/units.ts';
import { chainCrcOf, type EntryHeader } from '../../../protocol/log/entry-codec.ts';
import { ENTRY_HEADER_SIZE_BYTES, type EntryDesc, skipSegmentHeader } from '../../../raft/entry.ts';
import type { Tip } from '../commit-log.ts';
import { MARK_STEP_SIZE_BYTES, REGION_COUNT_MAX } from '../limits.ts';

/** The position of an entry, from which later ones can be found without reading the whole run. */
export interface Mark {
  readonly index: LogIndex;
  readonly physicalOffset: PhysicalOffset;
}

/** Valid entries in their places that chain to each other. */
export interface Region {
  readonly firstIndex: LogIndex;
  readonly from: PhysicalOffset;
  readonly firstTerm: Term;
  /** A copy of the first entry's header. What precedes the region must chain to it. */
  readonly firstHeader: Uint8Array;
  readonly tip: Tip;
  /** Ascending marks; the first one marks the first entry. */
  readonly marks: readonly Mark[];
}

interface GrowingRegion extends Region {
  tip: Tip;
  readonly marks: Mark[];
}

export class RegionList {
  readonly #regions: GrowingRegion[] = [];
  readonly #segmentSizeBytes: number;

  constructor(segmentSizeBytes: number) {
    this.#segmentSizeBytes = segmentSizeBytes;
  }

  get regions(): readonly Region[] {
    return this.#regions;
  }

  /** Entries must be added in log order. `bytes` start with the header. */
  add(header: EntryHeader, bytes: Uint8Array): void {
    const last = this.#regions.at(-1);
    if (last !== undefined && follows(last.tip, header, bytes, this.#segmentSizeBytes)) {
      last.tip = tipOf(header.desc, header.headerCrc);
      const mark = last.marks.at(-1)?.physicalOffset ?? last.from;
      const { index, physicalOffset } = header.desc;
      if (physicalOffset - mark >= MARK_STEP_SIZE_BYTES) last.marks.push({ index, physicalOffset });
      return;
    }
    if (this.#regions.length === REGION_COUNT_MAX) this.#regions.pop();
    this.#regions.push(regionOf(header, bytes));
  }
}

/** A region of one entry. */
export function regionOf({ desc, headerCrc }: EntryHeader, bytes: Uint8Array): GrowingRegion {
  const { index, physicalOffset, term } = desc;
  return {
    firstIndex: index,
    from: physicalOffset,
    firstTerm: term,
    firstHeader: bytes.slice(0, ENTRY_HEADER_SIZE_BYTES),
    tip: tipOf(desc, headerCrc),
    marks: [{ index, physicalOffset }],
  };
}

export function tipOf(desc: EntryDesc, headerCrc: number): Tip {
  const { index, term, physicalOffset, sizeBytes } = desc;
  return { index, term, end: advance(physicalOffset, sizeBytes), headerCrc };
}

/** Whether the entry is the one that comes next after the tip: index, place, term, chain. */
export function follows(
  tip: Tip,
  { desc, chainCrc }: EntryHeader,
  bytes: Uint8Array,
  segmentSizeBytes: number,
): boolean {
  return (
    desc.index === tip.index + 1 &&
    desc.physicalOffset === skipSegmentHeader(tip.end, segmentSizeBytes) &&
    desc.term >= tip.term &&
    chainCrc === chainCrcOf(bytes, tip.headerCrc)
  );
}
