/** A bounded map that evicts the least recently used entries. */
import { assert } from './assert.ts';
import { InFlightMap } from './in-flight-map.ts';

const EVICTION_DIVISOR = 128;

export class LruCache<K extends number | string, V> {
  readonly #sizeMax: number;
  /** Entries in order of last use. A plain Map would keep each evicted value alive until the next full collection. */
  #entries = new InFlightMap<K, V>();
  /**
   * The most recently used key. Most reads repeat the previous one, and moving a key makes the map rehash now and then.
   */
  #newest: K | undefined;

  constructor(sizeMax: number) {
    assert(sizeMax > 0, 'a cache holds something');
    this.#sizeMax = sizeMax;
  }

  get(key: K): V | undefined {
    const value = this.#entries.get(key);
    // A cache that is less than half full is far from evicting, so it does not pay for the order.
    const isRoomy = 2 * this.#entries.size < this.#sizeMax;
    if (value === undefined || isRoomy || key === this.#newest) return value;
    this.#newest = key;
    this.#entries.delete(key);
    this.#entries.set(key, value);
    return value;
  }

  delete(key: K): void {
    this.#entries.delete(key);
  }

  clear(): void {
    this.#entries = new InFlightMap();
  }

  set(key: K, value: V): void {
    this.#newest = key;
    this.#entries.delete(key);
    this.#entries.set(key, value);
    if (this.#entries.size <= this.#sizeMax) return;
    // Evicts in batches: each new iterator first walks past all deleted entries of the map.
    const keptCount = this.#sizeMax - Math.floor(this.#sizeMax / EVICTION_DIVISOR);
    for (const oldest of this.#entries.keys()) {
      this.#entries.delete(oldest);
      if (this.#entries.size <= keptCount) return;
    }
  }
}
