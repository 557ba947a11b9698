/**
 * The tips of durable entries that the log can give without reading a segment. A tip's header CRC covers every entry before
 * it, so two tips prove all bytes between them (H5). The scrubber and the repair of an open log rely on this alone.
 */
import type { LogIndex } from '../../base/units.ts';
import type { Tip } from './commit-log.ts';
import type { SegmentExtent } from './log-on-disk.ts';

export interface KnownChain {
  /** The durable part of each segment, ascending. */
  segments(): readonly SegmentExtent[];
  /**
   * The last known tip before entry `index`, then at least one later one, at most to the last durable entry of its segment.
   * Nothing if the entry is not in the log, or not durable. The caller iterates at once, and may stop early.
   *
   * Tips may be sparse, but the bytes between two of them are read in one piece.
   */
  tipsFrom(index: LogIndex): Promise<Iterable<Tip>>;
  /** Whether the entry of a tip from `tipsFrom` is still in the log: neither cut nor removed. */
  holds(tip: Tip): boolean;
}
