/**
 * Places in the log by a 32-bit print of what lies there: small enough to hold every message of a
 * de-duplication window. Two messages can have one print, so whoever finds a place looks at what is
 * there.
 *
 * A ring of the last places; those with the same low bits of the print are chained, newest first. A
 * chain ends where the ring has been written over.
 */
import { PhysicalOffset } from '../../../base/units.ts';

const CAPACITY_FIRST = 2 ** 10;

export class PlaceIndex {
  readonly #capacityMax: number;
  #mask = CAPACITY_FIRST - 1;
  /** Number of the newest place; the first is 1. */
  #last = 0;
  // By number of the place, in the ring.
  #prints = new Uint32Array(CAPACITY_FIRST);
  #offsets = new Float64Array(CAPACITY_FIRST);
  #previous = new Float64Array(CAPACITY_FIRST);
  /** By low bits of the print: number of the newest place of the chain, 0 for none. */
  #newest = new Float64Array(CAPACITY_FIRST);

  /** @param capacityMax a power of two */
  constructor(capacityMax: number) {
    this.#capacityMax = capacityMax;
  }

  add(print: number, offset: PhysicalOffset): void {
    if (this.#last > this.#mask && this.#mask + 1 < this.#capacityMax) this.#grow();
    this.#last++;
    const at = this.#last & this.#mask;
    const chain = print & this.#mask;
    this.#prints[at] = print;
    this.#offsets[at] = offset;
    this.#previous[at] = this.#newest[chain]!; // below the capacity, as all places here
    this.#newest[chain] = this.#last;
  }

  /** Newest first. */
  find(print: number, countMax: number): readonly PhysicalOffset[] {
    const found: PhysicalOffset[] = [];
    const oldest = this.#last - this.#mask;
    for (let number = this.#newest[print & this.#mask]!; number > 0 && number >= oldest; ) {
      const at = number & this.#mask;
      if (this.#prints[at] === print) found.push(PhysicalOffset(this.#offsets[at]!));
      if (found.length === countMax) break;
      number = this.#previous[at]!;
    }
    return found;
  }

  /** Before anything was written over. */
  #grow(): void {
    const [prints, offsets, count] = [this.#prints, this.#offsets, this.#last];
    const maskBefore = this.#mask;
    const capacity = 2 * (maskBefore + 1);
    this.#mask = capacity - 1;
    this.#last = 0;
    this.#prints = new Uint32Array(capacity);
    this.#offsets = new Float64Array(capacity);
    this.#previous = new Float64Array(capacity);
    this.#newest = new Float64Array(capacity);
    for (let number = 1; number <= count; number++) {
      const at = number & maskBefore;
      this.add(prints[at]!, PhysicalOffset(offsets[at]!));
    }
  }
}
