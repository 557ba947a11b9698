/** One piece of damage in a store, with its location. */
import type { LogIndex, PhysicalOffset } from '../../../base/units.ts';

export type DamageKind =
  /** Files other than the log. */
  | 'superblock'
  | 'base'
  | 'durableRing'
  /** Segment files and their headers. `segmentHeaderCopy`: only one of the two copies, so nothing is lost. */
  | 'segmentMissing'
  | 'segmentSize'
  | 'segmentHeader'
  | 'segmentHeaderCopy'
  /** Bytes of the log. `missingEntries`: zeros followed by entries. `tailBytes`: bytes after the last entry. */
  | 'unreadable'
  | 'entryHeader'
  | 'missingEntries'
  | 'tailBytes'
  | 'order'
  | 'chain'
  | 'payload'
  | 'padding'
  /** The content is wrong but its checksums are valid, so it was written like this. */
  | 'record'
  | 'membership'
  | 'queueOffset'
  | 'topic'
  /** The log contradicts the superblock or the ring. */
  | 'logEnd'
  | 'term';

export interface Damage {
  readonly kind: DamageKind;
  readonly path: string;
  /** First damaged byte in the file; null for the file as a whole. */
  readonly position: number | null;
  /** null if the extent is unknown. */
  readonly sizeBytes: number | null;
  /** null for damage outside the log. */
  readonly physicalOffset: PhysicalOffset | null;
  /** The damaged entry, or the first of several. */
  readonly index: LogIndex | null;
  readonly expected: string;
  readonly found: string;
  /** true: the bytes were durable, so this is rot. false: it may be a torn tail. null: outside the log. */
  readonly belowWatermark: boolean | null;
}
