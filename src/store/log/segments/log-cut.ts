/** The ranges that a cut must zero, per segment: all written bytes, but not the zeros of fillers. */
import type { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import type { EntryTable } from './entry-table.ts';
import { segmentStartOf } from './log-paths.ts';

export interface CutRange {
  readonly segment: PhysicalOffset;
  /** Byte position in the segment. */
  readonly position: number;
  readonly zeroSizeBytes: number;
}

/** The ranges go from the last segment to the first, so that a crash tends to leave a prefix of the log. */
export function rangesOfCut(
  table: EntryTable,
  from: LogIndex,
  segmentSizeBytes: number,
): readonly CutRange[] {
  const ends = new Map<PhysicalOffset, { position: number; end: number }>();
  for (let index = from; index <= table.lastIndex; index++) {
    const offset = table.offsetOf(index);
    const segment = segmentStartOf(offset, segmentSizeBytes);
    const position = offset - segment;
    const end = position + table.storedSizeOf(index);
    const known = ends.get(segment);
    // Cutting the first entry of a segment also zeroes the header, which marks the segment unused.
    const first = position === SEGMENT_HEADER_SIZE_BYTES ? 0 : position;
    ends.set(segment, { position: known?.position ?? first, end });
  }
  return [...ends.entries()]
    .map(([segment, { position, end }]) => ({ segment, position, zeroSizeBytes: end - position }))
    .sort((a, b) => b.segment - a.segment);
}
