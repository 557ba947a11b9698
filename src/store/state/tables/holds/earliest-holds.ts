/**
 * Remembers where the earliest holds of one topic and kind begin, ordered by due time. Deleted rows stay in the
 * database until its next commit, and a search from the start would pass them again for every batch.
 *
 * It is a cache, filled by the reads of this replica, so it must never change a result. Invariants:
 * - No hold comes before `from`.
 * - Unless it is empty, the batch has every hold up to its end, as it is stored.
 */
import { PhysicalOffset } from '../../../../base/units.ts';
import type { DuePlace, Hold } from './hold-forms.ts';

const FIRST_PLACE: DuePlace = { dueMs: 0, holdId: PhysicalOffset(0) };
const LAST_PLACE: DuePlace = { dueMs: Number.MAX_SAFE_INTEGER, holdId: PhysicalOffset(0) };

export class EarliestHolds {
  #from = FIRST_PLACE;
  readonly #batch = new Map<PhysicalOffset, Hold>();
  #batchEnd = FIRST_PLACE;

  get from(): DuePlace {
    return this.#from;
  }

  /** undefined: the hold is not in the batch. */
  get(holdId: PhysicalOffset): Hold | undefined {
    return this.#batch.get(holdId);
  }

  /** @param first undefined: there is no hold */
  onFirstFound(first: DuePlace | undefined): void {
    this.#from = first ?? LAST_PLACE;
  }

  /** @param holds the earliest holds, which are about to be removed */
  onBatchFound(holds: readonly Hold[]): void {
    this.#batch.clear();
    for (const hold of holds) this.#batch.set(hold.holdId, hold);
    this.#batchEnd = holds.at(-1) ?? FIRST_PLACE;
  }

  onAdded(place: DuePlace): void {
    if (isBefore(place, this.#from)) this.#from = place;
    if (!isBefore(this.#batchEnd, place)) this.onBatchFound([]);
  }

  onMoved(hold: Hold): void {
    if (this.#batch.has(hold.holdId)) this.#batch.set(hold.holdId, hold);
  }

  onRemoved(holdId: PhysicalOffset): void {
    if (this.#batch.delete(holdId) && this.#batch.size === 0) this.#from = this.#batchEnd;
  }
}

function isBefore(a: DuePlace, b: DuePlace): boolean {
  return a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.holdId < b.holdId);
}
