/**
 * Places in the log by a 32-bit fingerprint of their message, compact enough for a whole de-duplication window. Fingerprints
 * can collide, so the caller compares the record at each place.
 *
 * A ring holds the latest places. Those whose fingerprints share their low bits are chained, newest first, and a chain
 * ends where the ring has been overwritten.
 */
import { assert } from '../../../../base/assert.ts';
import { PhysicalOffset } from '../../../../base/units.ts';

const CAPACITY_FIRST = 2 ** 10;

/**
 * Invariant: the capacity is a power of two. The ring grows before it wraps, and overwrites places only at
 * `capacityMax`.
 */
export class PlaceIndex {
  readonly #capacityMax: number;
  #mask = CAPACITY_FIRST - 1;
  /** Number of the newest place; the first is 1. */
  #last = 0;
  // Indexed by the number of the place, modulo the capacity.
  #prints = new Uint32Array(CAPACITY_FIRST);
  #offsets = new Float64Array(CAPACITY_FIRST);
  #previous = new Float64Array(CAPACITY_FIRST);
  /** For the low bits of each print, the number of the newest place in its chain; 0 for none. */
  #newest = new Float64Array(CAPACITY_FIRST);

  /** @param capacityMax a power of two */
  constructor(capacityMax: number) {
    assert((capacityMax & (capacityMax - 1)) === 0, 'the capacity is a power of two');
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

  /** The places with this fingerprint, newest first. */
  find(print: number, countMax: number): readonly PhysicalOffset[] {
    const found: PhysicalOffset[] = [];
    const oldest = this.#last - this.#mask;
    for (let number = this.#newest[print & this.#mask]!; number > 0 && number >= oldest;) {
      const at = number & this.#mask;
      if (this.#prints[at] === print) found.push(PhysicalOffset(this.#offsets[at]!));
      if (found.length === countMax) break;
      number = this.#previous[at]!;
    }
    return found;
  }

  #grow(): void {
    assert(this.#last === this.#mask + 1, 'the ring grows when it is full, before it wraps');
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
