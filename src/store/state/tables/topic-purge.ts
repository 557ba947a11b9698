/**
 * Removes the rows of deleted topics, a bounded number with each applied entry, so that deleting a large
 * topic blocks nothing. The pace is counted in entries and rows, which are the same on every replica.
 */

import { prefixEnd, readU32Key, TABLE, u32Key } from '../kv/key-codec.ts';
import type { Overlay } from '../kv/overlay.ts';
import { PURGE_ROWS_PER_ENTRY } from '../limits.ts';
import type { ConsumerOffsetTable } from './consumers/consumer-offset-table.ts';
import type { TableSet } from './define-table.ts';

const TOPIC_NUMBER_AT = TABLE.purge.length;
const PENDING = Uint8Array.of(1);

export class Purge {
  readonly #overlay: Overlay;
  readonly #consumerOffsets: ConsumerOffsetTable;
  /** Prefixes of the tables whose keys begin with a topic number. */
  readonly #prefixes: readonly string[];
  /** Topic numbers, first deleted first among those of one run; numbers only grow. */
  readonly #pending: number[];
  /** The key last removed from each table. A range from the topic's start would pass all rows whose removal is not committed. */
  readonly #lastKeys = new Map<string, string>();

  constructor(overlay: Overlay, consumerOffsets: ConsumerOffsetTable, tables: TableSet) {
    const ofTopics = tables.all.filter(({ topicAt }) => topicAt === 'first');
    this.#prefixes = ofTopics.map(({ prefix }) => prefix);
    this.#overlay = overlay;
    this.#consumerOffsets = consumerOffsets;
    this.#pending = [...overlay.range(TABLE.purge, prefixEnd(TABLE.purge))].map(({ key }) =>
      readU32Key(key, TOPIC_NUMBER_AT),
    );
  }

  add(topicNumber: number): void {
    this.#overlay.put(TABLE.purge + u32Key(topicNumber), PENDING);
    this.#pending.push(topicNumber);
    // The lowest number comes first, as after a restart, which forgets the order of deletion.
    this.#pending.sort((a, b) => a - b);
  }

  /** Called once for every applied entry. */
  step(): void {
    let budget = PURGE_ROWS_PER_ENTRY;
    while (budget > 0) {
      const topicNumber = this.#pending[0];
      if (topicNumber === undefined) return;
      const removed = this.#removeRows(topicNumber, budget);
      budget -= removed;
      if (budget === 0) return;
      this.#pending.shift();
      this.#overlay.delete(TABLE.purge + u32Key(topicNumber));
    }
  }

  #removeRows(topicNumber: number, countMax: number): number {
    let count = 0;
    for (const table of this.#prefixes) {
      const prefix = table + u32Key(topicNumber);
      const keys: string[] = [];
      const last = this.#lastKeys.get(table);
      const from = last?.startsWith(prefix) === true ? last : prefix;
      for (const { key } of this.#overlay.range(from, prefixEnd(prefix))) {
        if (count + keys.length === countMax) break;
        keys.push(key);
        this.#lastKeys.set(table, key);
      }
      for (const key of keys) {
        if (table === TABLE.progress) this.#consumerOffsets.forget(key);
        else this.#overlay.delete(key);
      }
      count += keys.length;
      if (count === countMax) return count;
    }
    return count;
  }
}
