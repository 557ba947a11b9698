/** A held message that is released during a search is no longer at its old place, and its new one was not listed yet. */
import type { PhysicalOffset } from '../../../../base/units.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { FOUND } from '../../../common/limits/queries.ts';

export interface SearchRound {
  readonly signal: AbortSignal;
  /** The search adds each held record that it finds released. */
  readonly released: Set<PhysicalOffset>;
}

/** Repeats the search if it has met a record that may have just been released. */
export async function searchPastReleases<Found>(
  state: DerivedState,
  search: (released: Set<PhysicalOffset>) => Promise<Found>,
): Promise<Found> {
  const released = new Set<PhysicalOffset>();
  for (let round = 1; ; round++) {
    const [count, index] = [released.size, state.appliedIndex];
    const found = await search(released);
    const isCurrent = released.size === count || state.appliedIndex === index;
    if (isCurrent || round === FOUND.roundsMax) return found;
  }
}
