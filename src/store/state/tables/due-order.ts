/**
 * What happens next, ordered by time: one list of (due time, reference) for everything that the leader does later
 * without being asked. A reference names a source that knows its members in order - a queue of a group, say - so the
 * list is short, and nothing changes here when a message is delivered or acknowledged in the middle.
 *
 * In memory, made from the rows at each start: no byte of it is stored, so no program leaves it stale.
 */
import { SortedList } from './sorted-list.ts';

interface Due {
  readonly atMs: number;
  readonly reference: string;
}

export class DueOrder {
  readonly #byTime = new SortedList<Due>(
    (a, b) =>
      a.atMs - b.atMs || (a.reference < b.reference ? -1 : a.reference > b.reference ? 1 : 0),
  );
  readonly #byReference = new Map<string, Due>();

  /** Notes that the source has something due at this time. Does nothing if an earlier time is known. */
  expect(reference: string, atMs: number): void {
    const known = this.#byReference.get(reference);
    if (known === undefined || atMs < known.atMs) this.set(reference, atMs);
  }

  /** @param atMs null: the source has nothing */
  set(reference: string, atMs: number | null): void {
    const known = this.#byReference.get(reference);
    if (known !== undefined) this.#byTime.remove(known);
    this.#byReference.delete(reference);
    if (atMs === null) return;
    const due = { atMs, reference };
    this.#byReference.set(reference, due);
    this.#byTime.add(due);
  }

  /** Nothing is due earlier; null: no source has anything. */
  get firstMs(): number | null {
    return this.#byTime.first?.atMs ?? null;
  }

  /** Sources that may have something due by this time, earliest first. */
  until(atMs: number): readonly string[] {
    const found: string[] = [];
    for (const due of this.#byTime) {
      if (due.atMs > atMs) break;
      found.push(due.reference);
    }
    return found;
  }
}
