/**
 * Splits the entries of one write into batches for the log writer: bounded in bytes and count, each within one
 * segment. A segment's header goes in front of its first entry. Entries that arrived together are one write.
 */
import { adjacentRuns } from '../../../base/bytes.ts';
import type { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import { BATCH_SIZE_BYTES_MAX, BATCH_WRITES_MAX } from '../../../io/disk.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import type { StoredEntry } from '../commit-log.ts';
import { segmentStartOf } from './log-paths.ts';

export interface PlannedBatch {
  readonly segment: PhysicalOffset;
  readonly writes: readonly PlannedWrite[];
}

interface PlannedWrite {
  /** Byte position in the segment. */
  readonly position: number;
  readonly bytes: Uint8Array;
}

export function planBatches(
  entries: readonly StoredEntry[],
  segmentSizeBytes: number,
  headerOf: (segment: PhysicalOffset, firstIndex: LogIndex) => Uint8Array,
): readonly PlannedBatch[] {
  const plan = new Plan();
  for (let at = 0; at < entries.length;) {
    const { desc } = entries[at]!; // below the length
    const segment = segmentStartOf(desc.physicalOffset, segmentSizeBytes);
    let position = desc.physicalOffset - segment;
    if (position === SEGMENT_HEADER_SIZE_BYTES) plan.add(segment, 0, headerOf(segment, desc.index));
    const parts: Uint8Array[] = [];
    const end = segment + segmentSizeBytes;
    for (; (entries[at]?.desc.physicalOffset ?? end) < end; at++) parts.push(entries[at]!.bytes);
    // Only a filler is shorter than its place, and it is the last entry of its segment.
    for (const run of adjacentRuns(parts)) {
      plan.add(segment, position, run);
      position += run.length;
    }
  }
  return plan.batches;
}

class Plan {
  readonly batches: { segment: PhysicalOffset; writes: PlannedWrite[] }[] = [];
  /** Size of the last batch. */
  #sizeBytes = 0;

  add(segment: PhysicalOffset, position: number, bytes: Uint8Array): void {
    let at = 0;
    while (at < bytes.length) {
      const batch = this.#batchFor(segment);
      const room = BATCH_SIZE_BYTES_MAX - this.#sizeBytes;
      const piece = bytes.subarray(at, at + room);
      batch.writes.push({ position: position + at, bytes: piece });
      this.#sizeBytes += piece.length;
      at += piece.length;
    }
  }

  #batchFor(segment: PhysicalOffset): { writes: PlannedWrite[] } {
    const last = this.batches.at(-1);
    const hasRoom =
      last !== undefined &&
      last.segment === segment &&
      last.writes.length < BATCH_WRITES_MAX &&
      this.#sizeBytes < BATCH_SIZE_BYTES_MAX;
    if (hasRoom) return last;
    const batch = { segment, writes: [] };
    this.batches.push(batch);
    this.#sizeBytes = 0;
    return batch;
  }
}
