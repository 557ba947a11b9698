/** The known chain of an open log: every tip of the recent entries, and the marks of the old ones. */
import { advance, type LogIndex } from '../../../base/units.ts';
import type { KnownChain } from '../known-chain.ts';
import { KNOWN_TIPS_MAX } from '../limits.ts';
import type { EntryLocator } from './entry-locator.ts';

export function locatedChain(
  locator: EntryLocator,
  segmentSizeBytes: number,
  durableIndex: () => LogIndex,
): KnownChain {
  return {
    segments: () => {
      const durable = locator.table.tipAt(durableIndex());
      const bases = locator.segmentBases().filter(({ index }) => index < durable.index);
      return bases.map(({ index, end: startOffset }, at) => {
        const last = bases[at + 1] ?? durable;
        const sizeBytes = last.end - startOffset;
        return { startOffset, firstIndex: advance(index, 1), lastIndex: last.index, sizeBytes };
      });
    },
    tipsFrom: async (index) => {
      if (index > durableIndex()) return [];
      let count = 1;
      const spans = await locator.spans({ index }, ({ before, last }) => {
        const isInSegment = before.end % segmentSizeBytes !== 0;
        return isInSegment && last.index <= durableIndex() && count++ < KNOWN_TIPS_MAX;
      });
      return spans[0] === undefined ? [] : [spans[0].before, ...spans.map(({ last }) => last)];
    },
    holds: (tip) => locator.holds(tip),
  };
}
