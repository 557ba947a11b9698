/** A {@link KvStore} in memory, for tests and the simulator: what is committed survives a "crash". */
import { assert } from '../../src/base/assert.ts';
import {
  type KvChanges,
  type KvKey,
  type KvRow,
  type KvStore,
  type KvView,
  ViewRevoked,
} from '../../src/store/state/kv/kv-store.ts';

export class MemoryKvStore implements KvStore {
  readonly #rows = new Map<KvKey, Uint8Array>();
  #sortedKeys: KvKey[] | null = null;
  /** It opens again with the next process: views are of one of its lives. */
  #lifeCount = 0;

  get(key: KvKey): Uint8Array | null {
    return this.#rows.get(key)?.slice() ?? null;
  }

  *range(from: KvKey, to: KvKey): Generator<KvRow> {
    this.#sortedKeys ??= [...this.#rows.keys()].sort();
    const keys = this.#sortedKeys;
    let low = 0;
    for (let high = keys.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (keys[middle]! < from)
        low = middle + 1; // below the length
      else high = middle;
    }
    for (let at = low; at < keys.length; at++) {
      const key = keys[at]!; // below the length
      if (key >= to) return;
      const value = this.#rows.get(key);
      assert(value !== undefined, 'a sorted key has a row');
      yield { key, value: value.slice() };
    }
  }

  async commit(changes: KvChanges): Promise<void> {
    const added: KvKey[] = [];
    let hasRemoved = false;
    for (const [key, value] of changes) {
      if (value === null) hasRemoved = this.#rows.delete(key) || hasRemoved;
      else {
        if (!this.#rows.has(key)) added.push(key);
        this.#rows.set(key, value.slice());
      }
    }
    const sorted = this.#sortedKeys;
    if (sorted === null || (added.length === 0 && !hasRemoved)) return;
    // A new array, since ranges may be open. The sort merges the two runs in linear time.
    const kept = hasRemoved ? sorted.filter((key) => this.#rows.has(key)) : sorted;
    this.#sortedKeys = kept.concat(added).sort();
  }

  view(): KvView {
    const copy = new MemoryKvStore();
    for (const [key, value] of this.#rows) copy.#rows.set(key, value);
    const life = this.#lifeCount;
    const rows = (): MemoryKvStore => {
      if (life !== this.#lifeCount) throw new ViewRevoked();
      return copy;
    };
    return {
      get: (key) => rows().get(key),
      range: (from, to) => rows().range(from, to),
      close: () => {},
    };
  }

  async clear(): Promise<void> {
    this.#rows.clear();
    this.#sortedKeys = null;
  }

  async close(): Promise<void> {
    this.#lifeCount++;
  }
}
