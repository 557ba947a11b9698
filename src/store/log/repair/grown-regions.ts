/** Updates the runs of good entries after a hole as repair writes entries in front of them. */
import { assert } from '../../../base/assert.ts';
import type { RightSide } from '../startup/hole.ts';
import { type Region, regionOf } from '../startup/region.ts';
import type { CheckedEntry } from './offered-entries.ts';

/** The regions after the entries were written: the right side of the hole moves to the first of them. */
export function grownRegions(
  regions: readonly Region[],
  right: RightSide,
  entries: readonly CheckedEntry[],
): readonly Region[] {
  const first = entries[0];
  const last = entries.at(-1);
  assert(first !== undefined && last !== undefined, 'something is adopted');
  const start = regionOf(first.header, first.bytes);
  const named = right.kind === 'region' ? right.region : null;
  const tip = named?.tip ?? last.tip;
  const grown: Region = { ...start, tip, marks: [...start.marks, ...(named?.marks ?? [])] };
  // Regions that the new entries overwrite were damaged or stale.
  const others = regions.filter(
    (region) =>
      region !== named && !(region.tip.index >= first.desc.index && region.from < tip.end),
  );
  return [...others, grown].sort((a, b) => a.from - b.from);
}
