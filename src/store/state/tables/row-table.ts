/** Rows of a table that was declared by its columns (define-table.ts). */
import { LruCache } from '../../../base/lru-cache.ts';
import { prefixEnd } from '../kv/key-codec.ts';
import type { KvKey, KvRow } from '../kv/kv-store.ts';
import type { Overlay } from '../kv/overlay.ts';
import { RowReader, type RowWriter } from '../kv/row-codec.ts';
import { ROW_CACHE_MAX } from '../limits.ts';
import { type Column, type Columns, type RowForm, type RowOf, textColumn } from './define-table.ts';

export interface RowTableView<Key extends Columns, Value extends Columns> {
  get(key: RowOf<Key>): RowOf<Value> | null;
  /**
   * Rows whose first columns are these, in the order of their keys; from the given key on, which has the same first
   * columns. Write nothing meanwhile.
   */
  rows(first?: Partial<RowOf<Key>>, from?: RowOf<Key>): Iterable<RowOf<Key> & RowOf<Value>>;
}

export class RowTable<Key extends Columns, Value extends Columns>
  implements RowTableView<Key, Value>
{
  readonly #form: RowForm<Key, Value>;
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #keyColumns: readonly (readonly [string, Column<unknown>])[];
  readonly #valueColumns: readonly (readonly [string, Column<unknown>])[];
  /** Fixed size, without the bytes of texts. */
  readonly #valueSizeBytes: number;
  readonly #textNames: readonly string[];
  readonly #cache = new LruCache<KvKey, RowOf<Value> | null>(ROW_CACHE_MAX);
  readonly #version: { readonly value: number };
  #cachedVersion = 0;

  constructor(form: RowForm<Key, Value>, overlay: Overlay, rows: RowWriter) {
    this.#form = form;
    this.#overlay = overlay;
    this.#rows = rows;
    this.#version = overlay.versionOf(form.prefix);
    this.#keyColumns = Object.entries(form.keyColumns);
    this.#valueColumns = Object.entries(form.valueColumns);
    this.#valueSizeBytes = this.#valueColumns.reduce(
      (sum, [, { sizeBytes }]) => sum + sizeBytes,
      0,
    );
    this.#textNames = this.#valueColumns.flatMap(([name, column]) =>
      column === textColumn ? [name] : [],
    );
  }

  /** Rises with each change of a row. */
  get version(): number {
    return this.#version.value;
  }

  get(key: RowOf<Key>): RowOf<Value> | null {
    const rowKey = this.#keyOf(key);
    if (this.#form.isCached !== true) return this.#read(rowKey);
    const { version } = this;
    if (version !== this.#cachedVersion) this.#cache.clear();
    this.#cachedVersion = version;
    const known = this.#cache.get(rowKey);
    if (known !== undefined) return known;
    const row = this.#read(rowKey);
    this.#cache.set(rowKey, row);
    return row;
  }

  #read(key: KvKey): RowOf<Value> | null {
    const value = this.#overlay.get(key);
    return value === null ? null : this.#valueOf(value, {});
  }

  warm(key: RowOf<Key>): Promise<void> {
    return this.#overlay.warm([this.#keyOf(key)]);
  }

  put(row: RowOf<Key> & RowOf<Value>): void {
    this.#overlay.put(this.#keyOf(row), this.#encode(row));
  }

  delete(key: RowOf<Key>): void {
    this.#overlay.delete(this.#keyOf(key));
  }

  /** Deletes the rows whose first columns are these. */
  clear(first: Partial<RowOf<Key>>): void {
    const prefix = this.#keyOf(first);
    const keys = [...this.#overlay.range(prefix, prefixEnd(prefix))].map(({ key }) => key);
    for (const key of keys) this.#overlay.delete(key);
  }

  *rows(first: Partial<RowOf<Key>> = {}, from?: RowOf<Key>): Generator<RowOf<Key> & RowOf<Value>> {
    const prefix = this.#keyOf(first);
    const start = from === undefined ? prefix : this.#keyOf(from);
    for (const { key, value } of this.#overlay.range(start, prefixEnd(prefix))) {
      yield this.#valueOf(value, this.#columnsOf(key));
    }
  }

  /** The key prefix for the leading columns that are given. */
  #keyOf(columns: Partial<RowOf<Key>>): KvKey {
    let key = this.#form.prefix;
    for (const [name, column] of this.#keyColumns) {
      const value = columns[name];
      if (value === undefined) break;
      key += column.toKey(value);
    }
    return key;
  }

  #columnsOf(key: KvKey): RowOf<Key> {
    const columns: Record<string, unknown> = {};
    let at = this.#form.prefix.length;
    for (const [name, column] of this.#keyColumns) {
      const { value, next } = column.fromKey(key, at);
      columns[name] = value;
      at = next;
    }
    // Each value was read by its column, so it has the column's type.
    return columns as RowOf<Key>;
  }

  #encode(row: RowOf<Value>): Uint8Array {
    const columns = this.#valueColumns;
    if (columns.length === 0) return PRESENT;
    this.#rows.begin(this.#valueSizeBytes, ...this.#textNames.map((name) => String(row[name])));
    for (const [name, column] of columns) column.write(this.#rows, row[name]);
    return this.#rows.finish();
  }

  /** Adds the columns to `into`: spreading two objects into a third costs more than reading the row. */
  #valueOf<Into extends object>(value: KvRow['value'], into: Into): Into & RowOf<Value> {
    if (this.#valueColumns.length > 0) {
      const columns = into as Record<string, unknown>;
      const row = new RowReader(value);
      for (const [name, column] of this.#valueColumns) columns[name] = column.read(row);
      row.end();
    }
    // Each value was read by its column, so it has the column's type.
    return into as Into & RowOf<Value>;
  }
}

const PRESENT = Uint8Array.of(1);
