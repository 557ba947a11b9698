/**
 * A list that stays in order while members come and go anywhere in it: chunks of bounded length, so that a
 * change moves some hundred references, however long the list is.
 */

/** Long enough for few chunks, short enough to be moved at the cost of a search. */
const CHUNK_LENGTH_MAX = 128;

export function compareNames(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

export class SortedList<T> {
  readonly #compare: (a: T, b: T) => number;
  /** No chunk is empty. */
  #chunks: T[][] = [];
  #length = 0;

  /** @param compare never 0 for two members of one list */
  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare;
  }

  get length(): number {
    return this.#length;
  }

  get first(): T | null {
    return this.#chunks[0]?.[0] ?? null;
  }

  add(member: T): void {
    const number = Math.min(this.#chunkOf(member), this.#chunks.length - 1);
    const chunk = this.#chunks[number];
    this.#length += 1;
    if (chunk === undefined) {
      this.#chunks.push([member]);
      return;
    }
    // Most members come in order, and `splice` costs many times more than `push`.
    if (this.#compare(chunk[chunk.length - 1]!, member) < 0)
      chunk.push(member); // no chunk is empty
    else chunk.splice(this.#placeIn(chunk, member), 0, member);
    if (chunk.length <= CHUNK_LENGTH_MAX) return;
    this.#chunks.splice(number + 1, 0, chunk.splice(CHUNK_LENGTH_MAX / 2));
  }

  /** Removes the member that compares equal, which must exist. */
  remove(member: T): void {
    const number = this.#chunkOf(member);
    const chunk = this.#chunks[number];
    const place = chunk === undefined ? 0 : this.#placeIn(chunk, member);
    if (chunk?.[place] === undefined || this.#compare(chunk[place], member) !== 0) return;
    if (place === 0) chunk.shift();
    else chunk.splice(place, 1);
    this.#length -= 1;
    if (chunk.length === 0) this.#chunks.splice(number, 1);
  }

  /** Yields the members in order, from the first that is not before the bound. The list must not change meanwhile. */
  *from(bound: T): Generator<T> {
    const number = this.#chunkOf(bound);
    for (let i = number; i < this.#chunks.length; i++) {
      const chunk = this.#chunks[i]!; // below the length
      yield* i === number ? chunk.slice(this.#placeIn(chunk, bound)) : chunk;
    }
  }

  /** Maps the members in order. Several times faster than iterating. */
  map<Mapped>(convert: (member: T) => Mapped): Mapped[] {
    const mapped: Mapped[] = [];
    for (const chunk of this.#chunks) for (const member of chunk) mapped.push(convert(member));
    return mapped;
  }

  *[Symbol.iterator](): Generator<T> {
    for (const chunk of this.#chunks) yield* chunk;
  }

  /** The first chunk whose last member is not before this member. */
  #chunkOf(member: T): number {
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const chunk = chunks[middle]!; // below the length
      if (this.#compare(chunk[chunk.length - 1]!, member) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #placeIn(chunk: readonly T[], member: T): number {
    let low = 0;
    let high = chunk.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(chunk[middle]!, member) < 0)
        low = middle + 1; // below the length
      else high = middle;
    }
    return low;
  }
}
