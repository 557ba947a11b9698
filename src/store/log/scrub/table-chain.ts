/** The known chain of a log that has every entry in its table. */
import { advance, LogIndex } from '../../../base/units.ts';
import type { Tip } from '../commit-log.ts';
import type { KnownChain } from '../known-chain.ts';
import type { SegmentExtent } from '../log-on-disk.ts';
import type { EntryTable } from '../segments/entry-table.ts';
import { segmentStartOf } from '../segments/log-paths.ts';

export function tableChain(
  table: EntryTable,
  segmentSizeBytes: number,
  durableIndex: () => LogIndex,
): KnownChain {
  function extentFrom(firstIndex: LogIndex): SegmentExtent {
    const durable = durableIndex();
    const startOffset = segmentStartOf(table.offsetOf(firstIndex), segmentSizeBytes);
    const last = table.indexAt(advance(startOffset, segmentSizeBytes - 1));
    const lastIndex = LogIndex(Math.min(last ?? durable, durable));
    return { startOffset, firstIndex, lastIndex, sizeBytes: table.endOf(lastIndex) - startOffset };
  }
  function* tipsFrom(index: LogIndex): Iterable<Tip> {
    if (!table.has(index) || index > durableIndex()) return;
    const { lastIndex } = extentFrom(index);
    for (let at = advance(index, -1); at <= lastIndex; at = advance(at, 1)) yield table.tipAt(at);
  }
  return {
    segments: () => {
      const extents: SegmentExtent[] = [];
      for (let first = table.firstIndex; first <= durableIndex(); ) {
        const extent = extentFrom(first);
        extents.push(extent);
        first = advance(extent.lastIndex, 1);
      }
      return extents;
    },
    tipsFrom: async (index) => tipsFrom(index),
    holds: ({ index, headerCrc }) => table.has(index) && table.headerCrcOf(index) === headerCrc,
  };
}
