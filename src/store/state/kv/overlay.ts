/**
 * Changes that the database does not have yet, on top of it: reads see them at once.
 *
 * Invariant: a row's value is the one in `active`, else in `frozen` (being committed), else in the
 * store. `freeze` happens only when the last commit has finished.
 */

import { assert, fail } from '../../../base/assert.ts';
import { ByteBuilder } from '../../../base/byte-builder.ts';
import { AUTO_FLUSH_CHANGES } from '../limits.ts';
import { tableOf } from './key-codec.ts';
import { keyHash } from './key-hash.ts';
import type { KvChange, KvChanges, KvKey, KvRow, KvStore } from './kv-store.ts';
import { PendingChanges } from './pending-changes.ts';

/** The memory of a larger commit is given back. */
const REUSED_CHANGES_MAX = 4 * AUTO_FLUSH_CHANGES;

/** @param value null: the row is gone */
export type ChangeListener = (key: KvKey, value: Uint8Array | null) => void;

export class Overlay {
  readonly #store: KvStore;
  #active = new PendingChanges();
  #frozen: PendingChanges | null = null;
  /** An empty set of changes, which becomes the next `active`. */
  #spare = new PendingChanges();
  readonly #key = new ByteBuilder();
  /** The version of each table, by the prefix of its keys. */
  readonly #versions = new Map<string, { value: number }>();
  /** Called for each change during `listenDuring`. */
  #listener: ChangeListener | null = null;

  constructor(store: KvStore) {
    this.#store = store;
  }

  get changeCount(): number {
    return this.#active.size;
  }

  get changeSizeBytes(): number {
    return this.#active.sizeBytes;
  }

  /** The caller must not modify the value. */
  get(key: KvKey): Uint8Array | null {
    const pending = this.#pending(this.#key.clear().binary(key));
    return pending === undefined ? this.#store.get(key) : pending;
  }

  /** Afterwards, `get` finds these rows without waiting for the disk. @throws ViewRevoked */
  async warm(keys: readonly KvKey[]): Promise<void> {
    await this.#store.warm?.(keys);
  }

  /** Call this when a row that other rows imply is absent or has the wrong size. LMDB reports no error for some damaged pages. */
  failOnLostRow(what: string): never {
    const details = `${what} is missing or incomplete`;
    throw this.#store.damaged?.(details) ?? fail(details);
  }

  /** The value must not change afterwards. */
  put(key: KvKey, value: Uint8Array): void {
    this.#change(key, value);
  }

  delete(key: KvKey): void {
    this.#change(key, null);
  }

  /** Its value rises with each `put` and `delete` in the table. A reader may keep the object. */
  versionOf(prefix: string): { readonly value: number } {
    return this.#versionOf(prefix);
  }

  /** Like `get`, for a key that is not a string yet. */
  getIndexRow(key: ByteBuilder): Uint8Array | null {
    const pending = this.#pending(key);
    return pending === undefined ? this.#store.get(key.toString()) : pending;
  }

  /** Like `put` or `delete`, but does not call the listener. */
  setIndexRow(key: ByteBuilder, value: Uint8Array | null): void {
    this.#active.set(key, keyHash(key.view, key.length), value);
  }

  /** Tells the listener of every change that `work` makes. */
  listenDuring<T>(listener: ChangeListener, work: () => T): T {
    this.#listener = listener;
    try {
      return work();
    } finally {
      this.#listener = null;
    }
  }

  /**
   * Rows with from <= key < to, ascending, both of one table. Write nothing while iterating. A reader that stops early
   * pays only for the rows and pending deletions that it has passed.
   */
  *range(from: KvKey, to: KvKey): Generator<KvRow> {
    const active = this.#active.range(from, to);
    const pending = this.#frozen === null ? active : over(active, this.#frozen.range(from, to));
    let change = pending.next().value;
    for (const row of this.#store.range(from, to)) {
      let isChanged = false;
      for (; change !== undefined && change[0] <= row.key; change = pending.next().value) {
        const [key, value] = change;
        isChanged = key === row.key;
        if (value !== null) yield { key, value };
      }
      if (!isChanged) yield row;
    }
    for (; change !== undefined; change = pending.next().value) {
      const [key, value] = change;
      if (value !== null) yield { key, value };
    }
  }

  /** Returns the changes to commit. They stay visible to reads until `thaw`. */
  freeze(): KvChanges {
    assert(this.#frozen === null, 'one commit at a time');
    this.#frozen = this.#active;
    this.#active = this.#spare;
    return this.#frozen;
  }

  /** Called once the database has the frozen changes. */
  thaw(): void {
    assert(this.#frozen !== null, 'only what is frozen can be thawed');
    this.#spare = this.#frozen.size <= REUSED_CHANGES_MAX ? this.#frozen : new PendingChanges();
    this.#spare.clear();
    this.#frozen = null;
  }

  #change(key: KvKey, value: Uint8Array | null): void {
    this.setIndexRow(this.#key.clear().binary(key), value);
    this.#versionOf(tableOf(key)).value++;
    this.#listener?.(key, value);
  }

  #versionOf(prefix: string): { value: number } {
    const known = this.#versions.get(prefix);
    if (known !== undefined) return known;
    const version = { value: 0 };
    this.#versions.set(prefix, version);
    return version;
  }

  #pending(key: ByteBuilder): Uint8Array | null | undefined {
    const hash = keyHash(key.view, key.length);
    const active = this.#active.get(key, hash);
    return active === undefined ? this.#frozen?.get(key, hash) : active;
  }
}

type Changes = Generator<KvChange, undefined>;

/** Merges two ascending ranges. The newer change of a key hides the older. */
function* over(newer: Changes, older: Changes): Changes {
  let old = older.next().value;
  for (const change of newer) {
    for (; old !== undefined && old[0] <= change[0]; old = older.next().value) {
      if (old[0] !== change[0]) yield old;
    }
    yield change;
  }
  for (; old !== undefined; old = older.next().value) yield old;
}
