/**
 * How far the log was durable, according to the store's own notes. Damage below the watermark is rot; damage above
 * it may be a torn tail. Uses the same evidence as recovery.ts, with an offset beside the index.
 */
import { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import type { Superblock } from '../../log/segments/superblock.ts';
import type { DurableNote } from '../../log/segments/sync-watermark.ts';

export interface Watermark {
  readonly index: LogIndex;
  /** One past the last byte known to be durable. It may lag behind `index`, but is never ahead. */
  readonly end: PhysicalOffset;
}

export function watermarkFrom(superblock: Superblock | null, note: DurableNote | null): Watermark {
  const cleanEnd = superblock?.cleanEnd ?? null;
  return {
    index: LogIndex(Math.max(superblock?.commitHint ?? 0, cleanEnd?.index ?? 0, note?.index ?? 0)),
    end: PhysicalOffset(Math.max(cleanEnd?.physicalOffset ?? 0, note?.end ?? 0)),
  };
}

export function lowerOf(a: Watermark, b: Watermark): Watermark {
  return {
    index: LogIndex(Math.min(a.index, b.index)),
    end: PhysicalOffset(Math.min(a.end, b.end)),
  };
}

/** @param index the index of the entry at the place, or the lowest that it can be */
export function isBelow(mark: Watermark, place: PhysicalOffset, index: LogIndex): boolean {
  return place < mark.end || index <= mark.index;
}
