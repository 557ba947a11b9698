/** A map for whole numbers that mostly lie side by side. Neighbours share an entry, which saves three quarters of a `Map`'s garbage. */

const PAGE_LENGTH = 8;

export class OffsetMap<T extends object> {
  /** No page is empty. */
  readonly #pages = new Map<number, (T | undefined)[]>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(offset: number): T | undefined {
    const number = Math.floor(offset / PAGE_LENGTH);
    return this.#pages.get(number)?.[offset - number * PAGE_LENGTH];
  }

  set(offset: number, value: T): void {
    const number = Math.floor(offset / PAGE_LENGTH);
    let page = this.#pages.get(number);
    if (page === undefined) {
      page = new Array<T | undefined>(PAGE_LENGTH);
      this.#pages.set(number, page);
    }
    if (page[offset - number * PAGE_LENGTH] === undefined) this.#size++;
    page[offset - number * PAGE_LENGTH] = value;
  }

  delete(offset: number): void {
    const number = Math.floor(offset / PAGE_LENGTH);
    const page = this.#pages.get(number);
    if (page?.[offset - number * PAGE_LENGTH] === undefined) return;
    this.#size--;
    page[offset - number * PAGE_LENGTH] = undefined;
    for (let at = PAGE_LENGTH - 1; at >= 0; at--) if (page[at] !== undefined) return;
    this.#pages.delete(number);
  }
}
