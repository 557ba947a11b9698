/**
 * Splits restored entries into batches of one sync each. A power cut may keep any part of one batch; batches become
 * durable in order.
 */
import type { StoredEntry } from '../commit-log.ts';
import { segmentStartOf } from '../segments/log-paths.ts';

export interface BatchBounds {
  readonly sizeBytesMax: number;
  readonly entriesMax: number;
}

/**
 * @param entries consecutive in the log
 * @returns batches in order, each within one segment and the size bounds; a larger entry is a batch of its own
 */
export function writeBatches(
  entries: readonly StoredEntry[],
  segmentSizeBytes: number,
  { sizeBytesMax, entriesMax }: BatchBounds,
): readonly (readonly StoredEntry[])[] {
  const batches: StoredEntry[][] = [];
  let batch: StoredEntry[] = [];
  let sizeBytes = 0;
  let segment = -1;
  for (const entry of entries) {
    const start = segmentStartOf(entry.desc.physicalOffset, segmentSizeBytes);
    const isFull = sizeBytes + entry.bytes.length > sizeBytesMax || batch.length === entriesMax;
    if (batch.length === 0 || isFull || start !== segment) {
      batch = [];
      batches.push(batch);
      sizeBytes = 0;
    }
    batch.push(entry);
    sizeBytes += entry.bytes.length;
    segment = start;
  }
  return batches;
}
