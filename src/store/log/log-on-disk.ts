/** The interface through which the scrubber and `verify` check the log as it is stored on the device. */
import type { LogIndex, PhysicalOffset } from '../../base/units.ts';

/** What there is of a segment that is durable. */
export interface SegmentExtent {
  readonly startOffset: PhysicalOffset;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** From its first byte to the end of that entry. */
  readonly sizeBytes: number;
}

export interface LogDamage {
  /** `device`: the system still remembers good bytes, so readers get those. */
  readonly extent: 'device' | 'everywhere';
  readonly path: string;
  /** In the file. */
  readonly position: number;
  /** The entry, or the first one behind a segment header. */
  readonly index: LogIndex;
  readonly found: string;
}

export type CheckOutcome =
  | {
      readonly kind: 'good';
      readonly lastIndex: LogIndex;
      readonly sizeBytes: number;
      readonly isFromDevice: boolean;
      /** The first read was bad and the second was not: the way from the device, not what is on it. */
      readonly wasFlaky: boolean;
      /** The entries as they are on every disk, fillers by their headers. */
      readonly entries: readonly Uint8Array[];
    }
  | {
      readonly kind: 'damaged';
      readonly lastIndex: LogIndex;
      readonly sizeBytes: number;
      /** At least one, in the order of their places. */
      readonly damages: readonly LogDamage[];
    }
  /** Cut or removed meanwhile. */
  | { readonly kind: 'gone' };

/** The port of scrubbing and verifying to the log. */
export interface LogOnDisk {
  /** Ascending. */
  segments(): readonly SegmentExtent[];
  /**
   * Reads and checks entries from `from` on, at least one, at most to `to`, to the end of the segment, and
   * about `sizeBytesMax`; with the first entry of a segment also its header.
   * @param reused memory of the caller that the entries may be views of
   * @throws DiskError when the disk says something else than that it cannot read these bytes
   */
  check(
    from: LogIndex,
    to: LogIndex,
    sizeBytesMax: number,
    reused?: Uint8Array,
  ): Promise<CheckOutcome>;
}

export function damageText({ path, position, index, found, extent }: LogDamage): string {
  const where = extent === 'device' ? ' on the device, though the system remembers it right' : '';
  return `entry ${index} in ${path} at byte ${position} is damaged${where}: found ${found}`;
}
