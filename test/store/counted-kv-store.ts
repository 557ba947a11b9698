/** For tests: counts the rows that are read from a store and its views. */
import type { KvChanges, KvKey, KvRow, KvView } from '../../src/store/state/kv/kv-store.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';

export class CountedKvStore extends MemoryKvStore {
  #readCount = 0;
  /** Rows in the last commit. */
  writtenCount = 0;

  /** @returns the rows read since the last call */
  takeReadCount(): number {
    const count = this.#readCount;
    this.#readCount = 0;
    return count;
  }

  override get(key: KvKey): Uint8Array | null {
    this.#readCount++;
    return super.get(key);
  }

  override range(from: KvKey, to: KvKey): Generator<KvRow> {
    return this.#counted(super.range(from, to));
  }

  override commit(changes: KvChanges): Promise<void> {
    this.writtenCount = changes.size;
    return super.commit(changes);
  }

  override view(): KvView {
    const view = super.view();
    return {
      get: (key) => {
        this.#readCount++;
        return view.get(key);
      },
      range: (from, to) => this.#counted(view.range(from, to)),
      close: () => view.close(),
    };
  }

  *#counted(rows: Iterable<KvRow>): Generator<KvRow> {
    for (const row of rows) {
      this.#readCount++;
      yield row;
    }
  }
}
