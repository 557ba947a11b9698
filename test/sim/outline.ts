/** A start as the store gives it: entries far enough before the commit index come as an outline only. */
import { advance } from '../../src/base/units.ts';
import type { CoreConfig, CoreStart } from '../../src/raft/core-types.ts';
import type { EntryDesc } from '../../src/raft/entry.ts';

export function withOutline(start: CoreStart, config: CoreConfig): CoreStart {
  const endOf = (entry: EntryDesc) => advance(entry.physicalOffset, entry.sizeBytes);
  const committed = start.entries.find(({ index }) => index === start.commitIndex);
  if (committed === undefined) return start;
  const old = start.entries.filter(
    (each) => endOf(each) <= endOf(committed) - config.recentSizeBytes,
  );
  const termStarts = old.filter(({ term }, at) => term > (old[at - 1] ?? start.base.last).term);
  const landmarks = old
    .filter((each) => endOf(each) % config.segmentSizeBytes === 0 || each === old.at(-1))
    .map((each) => ({ index: each.index, end: endOf(each) }));
  return { ...start, outline: { termStarts, landmarks }, entries: start.entries.slice(old.length) };
}
