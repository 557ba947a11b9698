/**
 * The changes of one commit, in a hash table whose keys lie outside V8's heap. Every message adds rows here, and keys
 * as strings would live just long enough to be copied by each garbage collection.
 */
import { ByteBuilder, commonSizeBytes } from '../../../base/byte-builder.ts';
import type { KvChange, KvChanges, KvKey } from './kv-store.ts';
import { ValueArena } from './value-arena.ts';

const FIRST_CAPACITY = 64;
/** A slot holds a hash and a row number plus one; 0 marks it as free. At most half of the slots are taken. */
const SLOT_WORDS = 2;

/** The keys of one table, made when a range asks for them. */
interface SortedRows {
  readonly rows: (readonly [KvKey, number])[];
  /** Rows of all tables below this number have been looked at. */
  seenCount: number;
}

export class PendingChanges implements KvChanges {
  readonly #keys = new ByteBuilder();
  readonly #visited = new ByteBuilder();
  /** By row: where its key begins. The next row's begins where it ends. */
  #keyAt = new Int32Array(FIRST_CAPACITY + 1);
  #slots = new Int32Array(2 * SLOT_WORDS * FIRST_CAPACITY);
  readonly #values: (Uint8Array | null)[] = [];
  readonly #arena = new ValueArena();
  /** By first byte of the key. */
  readonly #tables = new Map<number, SortedRows>();

  get size(): number {
    return this.#values.length;
  }

  /** @returns null: deleted; undefined: not changed */
  get(key: ByteBuilder, hash: number): Uint8Array | null | undefined {
    const row = this.#slots[this.#slotOf(key, hash) + 1]! - 1; // indices in this file are within their arrays
    return row < 0 ? undefined : this.#lastingValueOf(row);
  }

  set(key: ByteBuilder, hash: number, value: Uint8Array | null): void {
    if (this.size + 1 === this.#keyAt.length) this.#grow();
    const slot = this.#slotOf(key, hash);
    const row = this.#slots[slot + 1]! - 1;
    if (row >= 0) {
      // A row that changes again and again must not fill the arena.
      this.#values[row] = value;
      return;
    }
    this.#slots[slot] = hash;
    this.#slots[slot + 1] = this.#values.push(value && this.#arena.keep(value));
    this.#keyAt[this.size] = this.#keys.copy(key.view, 0, key.length).length;
  }

  /** Keeps the memory for the next commit. */
  clear(): void {
    this.#keys.clear();
    this.#slots.fill(0);
    this.#values.length = 0;
    this.#arena.clear();
    this.#tables.clear();
  }

  /** Changes with from <= key < to, ascending, both of one table. */
  range(from: KvKey, to: KvKey): KvChange[] {
    const { rows } = this.#sorted(from.charCodeAt(0));
    const found = rows.slice(lowerBound(rows, from), lowerBound(rows, to));
    return found.map(([key, row]) => [key, this.#lastingValueOf(row)]);
  }

  forEach(visit: (value: Uint8Array | null, key: ByteBuilder) => void): void {
    for (let row = 0; row < this.size; row++) visit(this.#values[row] ?? null, this.#keyOf(row));
  }

  *[Symbol.iterator](): Generator<KvChange> {
    for (const row of this.#values.keys())
      yield [this.#keyOf(row).toString(), this.#lastingValueOf(row)];
  }

  #lastingValueOf(row: number): Uint8Array | null {
    const value = this.#values[row] ?? null;
    return value && this.#arena.lasting(value);
  }

  #keyOf(row: number): ByteBuilder {
    const at = this.#keyAt[row]!;
    return this.#visited.clear().copy(this.#keys.view, at, this.#keyAt[row + 1]! - at);
  }

  /** The slot that has the key, or the free one where it belongs. */
  #slotOf(key: ByteBuilder, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - SLOT_WORDS;
    for (let slot = hash & mask; ; slot = (slot + SLOT_WORDS) & mask) {
      const row = slots[slot + 1]! - 1;
      if (row < 0 || (slots[slot] === hash && this.#hasKey(row, key))) return slot;
    }
  }

  #hasKey(row: number, key: ByteBuilder): boolean {
    const at = this.#keyAt[row]!;
    const isAsLong = this.#keyAt[row + 1]! - at === key.length;
    return isAsLong && commonSizeBytes(key, this.#keys.view, at) === key.length;
  }

  #grow(): void {
    const keyAt = new Int32Array(2 * this.size + 1);
    keyAt.set(this.#keyAt);
    this.#keyAt = keyAt;
    const old = this.#slots;
    const slots = new Int32Array(2 * old.length);
    const mask = slots.length - SLOT_WORDS;
    for (let from = 0; from < old.length; from += SLOT_WORDS) {
      if (old[from + 1] === 0) continue;
      let slot = old[from]! & mask;
      while (slots[slot + 1] !== 0) slot = (slot + SLOT_WORDS) & mask;
      slots[slot] = old[from]!;
      slots[slot + 1] = old[from + 1]!;
    }
    this.#slots = slots;
  }

  #sorted(letter: number): SortedRows {
    const table = this.#tables.get(letter) ?? { rows: [], seenCount: 0 };
    this.#tables.set(letter, table);
    const countBefore = table.rows.length;
    for (let row = table.seenCount; row < this.size; row++) {
      const isOfTable = this.#keys.bytes[this.#keyAt[row]!] === letter;
      if (isOfTable) table.rows.push([this.#keyOf(row).toString(), row]);
    }
    table.seenCount = this.size;
    if (table.rows.length > countBefore) table.rows.sort(byKey);
    return table;
  }
}

/** For pairs whose keys all differ. */
export function byKey(a: readonly [KvKey, unknown], b: readonly [KvKey, unknown]): number {
  return a[0] < b[0] ? -1 : 1;
}

function lowerBound(rows: SortedRows['rows'], key: KvKey): number {
  let low = 0;
  let high = rows.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (rows[middle]![0] < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
