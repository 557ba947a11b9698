/** Ascending positions between entries. A mark names the entry that ends there by index and header CRC. */
import { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import type { Tip } from '../commit-log.ts';

export type Mark = Omit<Tip, 'term'>;

/** An entry, named by its index or by one of its bytes. */
export type EntryPlace = { readonly index: LogIndex } | { readonly offset: PhysicalOffset };

/** Whether the entry at the place comes after the mark. */
export function isAfter(place: EntryPlace, mark: Mark): boolean {
  return 'index' in place ? place.index > mark.index : place.offset >= mark.end;
}

/** The position of the last of `count` ascending marks that precedes the place. The first mark must precede it. */
export function lastBefore(
  place: EntryPlace,
  count: number,
  at: (position: number) => Mark,
): number {
  let [low, high] = [0, count - 1];
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (isAfter(place, at(middle))) low = middle;
    else high = middle - 1;
  }
  return low;
}

const FIELD_COUNT = 3;

/** A flat list of numbers, so that a segment's 65,536 marks are one object for the garbage collector. */
export class Marks {
  readonly #fields: number[] = [];

  constructor(...marks: readonly Mark[]) {
    for (const mark of marks) this.push(mark);
  }

  get count(): number {
    return this.#fields.length / FIELD_COUNT;
  }

  push({ index, end, headerCrc }: Mark): void {
    this.#fields.push(index, end, headerCrc);
  }

  /** Requires a position below `count`. */
  at(position: number): Mark {
    const fields = this.#fields;
    const at = position * FIELD_COUNT;
    const [index, end] = [LogIndex(fields[at]!), PhysicalOffset(fields[at + 1]!)];
    return { index, end, headerCrc: fields[at + 2]! };
  }

  lastBefore(place: EntryPlace): number {
    return lastBefore(place, this.count, (position) => this.at(position));
  }
}

export function isSameMark(one: Mark, other: Mark): boolean {
  return one.index === other.index && one.end === other.end && one.headerCrc === other.headerCrc;
}
