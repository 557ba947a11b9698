/**
 * The holes of a log: what is missing between its good entries, and what proves it (adr/0006).
 *
 * The content of a hole is known from its right side. A chain CRC determines the header CRC of the entry before, so
 * the first good entry after a hole names (identifies) the last missing one, which names the one before it, and so
 * on. The durable note names an entry in the same way. Beyond the last of these nothing is named. There, any entry
 * that a peer knows as committed is right, because two different entries are never committed at one index (Raft
 * 5.4.3).
 */
import { unreachable } from '../../../base/assert.ts';
import { advance, LogIndex } from '../../../base/units.ts';
import { chainCrcOf, decodeEntryHeader } from '../../../protocol/log/entry-codec.ts';
import { ENTRY_HEADER_SIZE_BYTES, skipSegmentHeader } from '../../../raft/entry.ts';
import type { Tip } from '../commit-log.ts';
import type { DurableNote } from '../segments/sync-watermark.ts';
import type { Region } from './region.ts';

/** What names the last missing entry: its successor, or the note about itself. */
export type RightSide =
  | { readonly kind: 'region'; readonly region: Region }
  | { readonly kind: 'note'; readonly note: DurableNote };

export interface Hole {
  /** The entry before the hole. */
  readonly left: Tip;
  /**
   * Index of the last missing entry. If it is at or below that of `left`, the two sides contradict each other, and
   * the left one may be stale.
   */
  readonly lastIndex: LogIndex;
  /** null: nothing names what is missing. Such a hole is the last one. */
  readonly right: RightSide | null;
}

export interface HoleEvidence {
  /** The base is committed, so entries that do not follow it are not part of the log. */
  readonly base: Tip;
  /** The last entry of the intact prefix. */
  readonly prefix: Tip;
  /** The entry before the noted one, when the prefix reaches it. */
  readonly beforeNote: Tip | null;
  /** Whether the prefix holds the noted entry; null if the prefix does not reach that far. */
  readonly noteFits: boolean | null;
  readonly regions: readonly Region[];
  readonly note: DurableNote | null;
  /** All entries up to this index must be present. */
  readonly watermark: LogIndex;
  readonly segmentSizeBytes: number;
}

/** Returns the holes in log order. */
export function findHoles(evidence: HoleEvidence): readonly Hole[] {
  const { regions, note, watermark, segmentSizeBytes } = evidence;
  const holes: Hole[] = [];
  let left = evidence.prefix;
  let pending = note;
  if (note !== null && evidence.noteFits === false && evidence.beforeNote !== null) {
    const right = { kind: 'note', note } as const;
    holes.push({ left: evidence.beforeNote, lastIndex: note.index, right });
    left = note;
    pending = null;
  }
  const passNote = (): void => {
    if (pending === null || pending.index <= left.index) return;
    holes.push({ left, lastIndex: pending.index, right: { kind: 'note', note: pending } });
    left = pending;
    pending = null;
  };
  for (const region of regions) {
    if (pending !== null && pending.end <= region.from && pending.index < region.firstIndex) {
      passNote();
    }
    if (!isPlausible(region, left, segmentSizeBytes)) continue;
    const isFirst = region.firstIndex === evidence.base.index + 1;
    if (isFirst && !names(region, evidence.base, segmentSizeBytes)) continue;
    const lastIndex = LogIndex(region.firstIndex - 1);
    if (!names(region, left, segmentSizeBytes)) {
      holes.push({ left, lastIndex, right: { kind: 'region', region } });
    }
    left = region.tip;
  }
  passNote();
  if (watermark > left.index) holes.push({ left, lastIndex: watermark, right: null });
  return holes;
}

/** Whether this is the entry that the right side says must be the last of the hole. */
export function fitsRight(right: RightSide, entry: Tip, segmentSizeBytes: number): boolean {
  switch (right.kind) {
    case 'region':
      return names(right.region, entry, segmentSizeBytes);
    case 'note': {
      const { index, end, term, headerCrc } = right.note;
      return (
        entry.index === index &&
        entry.end === end &&
        entry.term === term &&
        entry.headerCrc === headerCrc
      );
    }
    default:
      return unreachable(right);
  }
}

/** The holes in words: `entries 4 to 9, entry 12`. */
export function textOfHoles(holes: readonly Hole[]): string {
  return holes.map(textOfHole).join(', ');
}

/** A lower bound on the missing entries: a hole whose sides contradict each other counts as one entry. */
export function countOfMissing(holes: readonly Hole[]): number {
  let count = 0;
  for (const { left, lastIndex } of holes) count += Math.max(1, lastIndex - left.index);
  return count;
}

/** null if the end of a hole is unknown. */
export function sizeOfMissing(holes: readonly Hole[]): number | null {
  let sizeBytes = 0;
  for (const { left, right } of holes) {
    if (right === null) return null;
    const end = right.kind === 'region' ? right.region.from : right.note.end;
    sizeBytes += Math.max(0, end - left.end);
  }
  return sizeBytes;
}

/** The hole in words: `entry 4`, `entries 4 to 9`. */
export function textOfHole({ left, lastIndex }: Hole): string {
  const first = left.index + 1;
  return first < lastIndex ? `entries ${first} to ${lastIndex}` : `entry ${lastIndex}`;
}

/** Whether the region directly follows this entry, as its chain CRC proves. */
export function names(region: Region, entry: Tip, segmentSizeBytes: number): boolean {
  const { firstHeader } = region;
  const decoded = decodeEntryHeader(firstHeader);
  return (
    decoded.kind === 'header' &&
    region.firstIndex === entry.index + 1 &&
    region.from === skipSegmentHeader(entry.end, segmentSizeBytes) &&
    region.firstTerm >= entry.term &&
    decoded.header.chainCrc === chainCrcOf(firstHeader, entry.headerCrc)
  );
}

/**
 * Rejects a region that cannot follow its left neighbour. Stale entries can lie where newer ones should, and a
 * damaged message may contain bytes that look like entries.
 */
function isPlausible(region: Region, left: Tip, segmentSizeBytes: number): boolean {
  const missing = region.firstIndex - left.index - 1;
  const room = region.from - skipSegmentHeader(left.end, segmentSizeBytes);
  return (
    missing >= 0 &&
    room >= missing * ENTRY_HEADER_SIZE_BYTES &&
    region.firstTerm >= left.term &&
    region.firstIndex >= advance(left.index, 1)
  );
}
