/** The interface through which the scrubber and `verify` check the log as it is stored on the device. */
import type { LogIndex, PhysicalOffset } from '../../base/units.ts';

/** The durable part of a segment. */
export interface SegmentExtent {
  readonly startOffset: PhysicalOffset;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Bytes from the start of the segment to the end of entry `lastIndex`. */
  readonly sizeBytes: number;
}

/** Bytes of one segment; `to` is one past the last. */
export interface LogRange {
  readonly from: PhysicalOffset;
  readonly to: PhysicalOffset;
}

export interface LogDamage {
  /** `device`: the page cache still holds good bytes, so readers get those. */
  readonly extent: 'device' | 'everywhere';
  readonly path: string;
  /** Byte position in the file. */
  readonly position: number;
  /** The damaged entry; for a segment header, the first entry of the segment. */
  readonly index: LogIndex;
  readonly found: string;
  /** The range that was checked. Lost bytes may lie anywhere in it. */
  readonly range: LogRange;
}

export type CheckOutcome =
  | {
      readonly kind: 'good';
      readonly lastIndex: LogIndex;
      readonly sizeBytes: number;
      readonly isFromDevice: boolean;
      /** The first read was bad and the second good: the fault is on the path from the device. */
      readonly wasFlaky: boolean;
      /** The stored entries; only the header of a filler. */
      readonly entries: readonly Uint8Array[];
    }
  | {
      readonly kind: 'damaged';
      readonly lastIndex: LogIndex;
      readonly sizeBytes: number;
      /** At least one, ordered by position. */
      readonly damages: readonly LogDamage[];
    }
  /** The entries were cut or removed meanwhile. */
  | { readonly kind: 'gone' };

export interface LogOnDisk {
  /** The durable part of each segment, ascending. */
  segments(): readonly SegmentExtent[];
  /**
   * Reads and checks entries from `from` on, at least one, at most to `to`, to the end of the segment, and
   * about `sizeBytesMax`; with the first entry of a segment also its header. Damage to their neighbours may be
   * reported too.
   * @param reused the caller's buffer; the returned entries may be views of it
   * @throws DiskError for any failure other than unreadable bytes or a missing file
   */
  check(
    from: LogIndex,
    to: LogIndex,
    sizeBytesMax: number,
    reused?: Uint8Array,
  ): Promise<CheckOutcome>;
}

export function damageText({ path, position, index, found, extent }: LogDamage): string {
  const where =
    extent === 'device' ? ' on the device, although the page cache has a good copy' : '';
  return `entry ${index} in ${path} at byte ${position} is damaged${where}: found ${found}`;
}
