/**
 * Which entries of a log are good, and which entry stands at each index: five bytes for each, because a log may
 * hold a hundred million.
 */
import { LogIndex } from '../../../base/units.ts';

/** Both ends are inclusive. */
export interface EntryRange {
  readonly from: LogIndex;
  readonly to: LogIndex;
}

const ROOM_FIRST = 1024;
const GOOD = 2;
/** The header is valid and in its place, but the rest of the entry is damaged. */
const BAD = 1;

export class EntryMarks {
  /** The log starts after this index. */
  readonly base: LogIndex;
  #states = new Uint8Array(ROOM_FIRST);
  #headerCrcs = new Uint32Array(ROOM_FIRST);
  #lastGood: LogIndex;

  constructor(base: LogIndex) {
    this.base = base;
    this.#lastGood = base;
  }

  /** The last good entry; the base if there is none. */
  get lastGood(): LogIndex {
    return this.#lastGood;
  }

  set(index: LogIndex, headerCrc: number, isGood: boolean): void {
    const at = index - this.base - 1;
    // The entry is at or below the base. No walk yields such an entry, and ignoring it loses nothing.
    if (at < 0) return;
    if (at >= this.#states.length) this.#grow(at);
    this.#states[at] = isGood ? GOOD : BAD;
    this.#headerCrcs[at] = headerCrc;
    if (isGood && index > this.#lastGood) this.#lastGood = index;
  }

  isGood(index: LogIndex): boolean {
    return this.#states[index - this.base - 1] === GOOD;
  }

  /** null: the header is not there, or not good. */
  headerCrcAt(index: LogIndex): number | null {
    const at = index - this.base - 1;
    const state = this.#states[at] ?? 0;
    return state === 0 ? null : (this.#headerCrcs[at] ?? null);
  }

  /** The parts of the range without good entries; ascending and disjoint. */
  missing({ from, to }: EntryRange): readonly EntryRange[] {
    return rangesWhere(from, to, (index) => !this.isGood(index));
  }

  #grow(at: number): void {
    const room = Math.max(2 * this.#states.length, at + 1);
    const states = new Uint8Array(room);
    states.set(this.#states);
    this.#states = states;
    const headerCrcs = new Uint32Array(room);
    headerCrcs.set(this.#headerCrcs);
    this.#headerCrcs = headerCrcs;
  }
}

/** The ranges are ascending and disjoint. */
export function rangesWhere(
  from: LogIndex,
  to: LogIndex,
  holds: (index: LogIndex) => boolean,
): readonly EntryRange[] {
  const ranges: EntryRange[] = [];
  let begun: LogIndex | null = null;
  for (let at: number = from; at <= to; at++) {
    const index = LogIndex(at);
    if (holds(index)) begun ??= index;
    else if (begun !== null) {
      ranges.push({ from: begun, to: LogIndex(at - 1) });
      begun = null;
    }
  }
  if (begun !== null) ranges.push({ from: begun, to });
  return ranges;
}

/** The number of entries in the ranges. */
export function countIn(ranges: readonly EntryRange[]): number {
  return ranges.reduce((sum, { from, to }) => sum + (to - from + 1), 0);
}
