/**
 * The form of a table: one declaration says its key prefix, its columns, whether snapshots carry its rows, whether
 * replicas compare them, and whether they go with a topic. Snapshot, digest, purge and the page of formats follow
 * from it. A feature declares its tables in its own folder and names them in table-forms.ts;
 * docs/internals/features.md has the steps.
 */
import { assert } from '../../../base/assert.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import {
  readU32Key,
  readU64Key,
  tableOf,
  textKey,
  textOf,
  u32Key,
  u64Key,
} from '../kv/key-codec.ts';
import type { KvKey } from '../kv/kv-store.ts';
import type { RowReader, RowWriter } from '../kv/row-codec.ts';

/**
 * No topic has the number 0. A row with it holds for the whole cluster, and goes with no topic. Below this level snapshots
 * leave such rows out, because 0.3.0 does, and all members must export the same bytes.
 */
export const CLUSTER_ROWS = { topicNumber: 0, since: 4 } as const;

export interface TableForm {
  /** The start of the table's keys: `numberedTable(n)`, or one letter for older tables. Never reused. */
  readonly prefix: string;
  readonly name: string;
  readonly since: number;
  /** For the page of formats: what follows the prefix, and the value. */
  readonly key: string;
  readonly value: string;
  /**
   * `state`: rows that only the log before the snapshot can produce. `part`: snapshots carry some rows, chosen in
   * live-rows.ts. `derived`: made again from the entries that the log still has, or from other tables.
   */
  readonly snapshot: 'state' | 'part' | 'derived';
  /** Whether a row that a record changes counts in the digest of the state. */
  readonly isCompared: boolean;
  /** Where the key holds a topic number; null if it has none. The rows of a deleted topic are dead, and are purged. */
  readonly topicAt: 'first' | 'last' | null;
  /** `RowTable.get` remembers its results until the table changes. For rows that every request reads and few change. */
  readonly isCached?: true;
}

/** Writes and reads one column. In keys, the encoding preserves the order of the values. */
export interface Column<T> {
  readonly name: string;
  toKey(value: T): string;
  fromKey(key: KvKey, at: number): { readonly value: T; readonly next: number };
  write(rows: RowWriter, value: T): void;
  read(row: RowReader): T;
  /** Fixed size, without the bytes of a text. */
  readonly sizeBytes: number;
}

export const u32Column: Column<number> = {
  name: 'u32',
  sizeBytes: 4,
  toKey: u32Key,
  fromKey: (key, at) => ({ value: readU32Key(key, at), next: at + 4 }),
  write: (rows, value) => void rows.u32(value),
  read: (row) => row.u32(),
};
export const u64Column: Column<number> = {
  name: 'u64',
  sizeBytes: 8,
  toKey: u64Key,
  fromKey: (key, at) => ({ value: readU64Key(key, at), next: at + 8 }),
  write: (rows, value) => void rows.u64(value),
  read: (row) => row.u64(),
};
/** A u64 that holds a physical offset. */
export const physicalOffsetColumn = u64Column as Column<PhysicalOffset>;
export const flagColumn: Column<boolean> = {
  name: 'bool u8',
  sizeBytes: 1,
  toKey: (value) => String.fromCharCode(value ? 1 : 0),
  fromKey: (key, at) => ({ value: key.charCodeAt(at) === 1, next: at + 1 }),
  write: (rows, value) => void rows.u8(value ? 1 : 0),
  read: (row) => row.u8() === 1,
};
export const textColumn: Column<string> = {
  name: 'text',
  sizeBytes: 0,
  toKey: textKey,
  fromKey: (key, at) => {
    const next = at + 2 + ((key.charCodeAt(at) << 8) | key.charCodeAt(at + 1));
    return { value: textOf(key.slice(at + 2, next)), next };
  },
  write: (rows, value) => void rows.text(value),
  read: (row) => row.text(),
};

export type Columns = Readonly<Record<string, Column<unknown>>>;
export type RowOf<C extends Columns> = {
  readonly [Name in keyof C]: C[Name] extends Column<infer T> ? T : never;
};

/** A table whose rows have columns and nothing special: row-table.ts reads and writes them. */
export interface RowForm<Key extends Columns, Value extends Columns> extends TableForm {
  readonly keyColumns: Key;
  readonly valueColumns: Value;
}

export function defineTable<Key extends Columns, Value extends Columns>(
  declared: Omit<TableForm, 'key' | 'value' | 'snapshot' | 'isCompared'> & {
    readonly keyColumns: Key;
    readonly valueColumns: Value;
  },
): RowForm<Key, Value> {
  const { keyColumns, valueColumns, topicAt } = declared;
  const first = Object.values(keyColumns)[0];
  assert(topicAt !== 'first' || first === u32Column, 'the number of a topic is a u32');
  const key = namesOf(keyColumns) || '-';
  const value = namesOf(valueColumns) || '`01`';
  return { ...declared, key, value, snapshot: 'state', isCompared: true };
}

function namesOf(columns: Columns): string {
  const words = Object.entries(columns).map(([name, column]) => {
    return `${name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)} ${column.name}`;
  });
  return words.join(', ');
}

export class TableSet {
  readonly all: readonly TableForm[];
  readonly #byPrefix: ReadonlyMap<string, TableForm>;

  constructor(all: readonly TableForm[]) {
    this.all = all;
    this.#byPrefix = new Map(all.map((form) => [form.prefix, form]));
    assert(this.#byPrefix.size === all.length, 'a table has a prefix of its own');
    for (const { prefix } of all)
      assert(tableOf(`${prefix}key`) === prefix, 'a prefix is a letter or a table number');
  }

  /** null: a newer program has made the row. */
  of(key: string): TableForm | null {
    return this.#byPrefix.get(tableOf(key)) ?? null;
  }

  has(form: TableForm): boolean {
    return this.#byPrefix.get(form.prefix) === form;
  }
}
