/** The input of the start-up scan. */
import type { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import type { EntryProblem } from '../../../protocol/log/entry-codec.ts';
import type { StoreIdentity, Tip } from '../commit-log.ts';
import type { LogPaths } from '../segments/log-paths.ts';
import { type SegmentSource, type UnreadablePlaces, wholeSource } from '../walk/segment-source.ts';

export interface ScanOptions {
  readonly disk: Pick<Disk, 'read'>;
  readonly paths: LogPaths;
  readonly identity: StoreIdentity;
  /** The entry that the first scanned one must follow. */
  readonly base: Tip;
  /** Start offsets, contiguous from the end of the base. */
  readonly segments: readonly PhysicalOffset[];
  /** Actual sizes of the segments that are missing or too short. */
  readonly shortages?: ReadonlyMap<PhysicalOffset, number>;
  /** Tolerates and counts a few unreadable places. Without it, any read error ends the scan. */
  readonly unreadable?: UnreadablePlaces;
  /** Where an orderly close left the log. The zeros after it need not be read again. */
  readonly cleanEnd: PhysicalOffset | null;
  /**
   * Once the good entries reach `notedIndex`, the search after them ends at `zerosSizeBytes` of zeros. Without this
   * option, every segment is read to its end.
   */
  readonly end?: { readonly notedIndex: LogIndex; readonly zerosSizeBytes: number } | undefined;
  /** Whether an entry with this problem may count as good (store-rules.ts). By default none may. */
  readonly forgives?: (problem: EntryProblem) => boolean;
  /** Called first with nothing done, then about once for each window that is read. The scan may end early. */
  readonly onProgress?: ((doneBytes: number, totalBytes: number) => void) | undefined;
}

export function sourceOf(options: ScanOptions, startOffset: PhysicalOffset): SegmentSource {
  const { disk, paths, identity, shortages, unreadable } = options;
  const file = {
    path: paths.segment(startOffset),
    startOffset,
    sizeBytes: identity.segmentSizeBytes,
  };
  return wholeSource(disk, file, { existingSizeBytes: shortages?.get(startOffset), unreadable });
}
