/**
 * Finds the records of a once key (ADR-33). The hash index has them, but a miss there reads dozens of rows, and nearly
 * every key is new. So each key's fingerprint is also appended to a row, and a filter in memory is made from those rows.
 *
 * A start reads none of them. The filter is loaded in the background, and look-ups use the hash index until it is whole.
 */
import { ByteBuilder } from '../../../../base/byte-builder.ts';
import { viewOf } from '../../../../base/bytes.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { numberedTable, readU64Key, u64Key } from '../../kv/key-codec.ts';
import type { KvKey } from '../../kv/kv-store.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { HASH_COLLISIONS_MAX, PRINT_ROWS } from '../../limits.ts';
import type { TableForm } from '../define-table.ts';
import { FingerprintFilter } from './fingerprint-filter.ts';
import type { HashIndex } from './hash-index.ts';
import { termHash } from './hash-runs.ts';
import { IndexTerms, onceTermOf, termSizeBytesAt } from './index-terms.ts';
import type { MessageList } from './message-list.ts';

export const oncePrints: TableForm = {
  prefix: numberedTable(1),
  name: 'once key fingerprints',
  since: LEVEL_OF.once,
  snapshot: 'derived',
  isCompared: false,
  topicAt: null,
  key: 'first of 4,000 message numbers u64',
  value: 'for each keyed message: two hashes of its key, u32 each',
};

/** A row of 4,096 would end just inside a ninth page, which LMDB's prefetch does not read. */
const MESSAGES_PER_ROW = 4000;
const PRINT_SIZE_BYTES = 8;

/** A row that begins before the log has more fingerprints on a replica that has applied those messages. */
export function isWholePrintRow(key: KvKey, firstNumber: number): boolean {
  return readU64Key(key, oncePrints.prefix.length) >= firstNumber;
}

/** `newest` stops at the first message with the key's hash, which may have another key. `all` reads a row of every run. */
export type Depth = 'newest' | 'all';

export class OnceKeys {
  readonly #overlay: Overlay;
  readonly #messageList: MessageList;
  readonly #hashes: HashIndex;
  readonly #filter = new FingerprintFilter();
  /** The filter has the rows before this one; infinite once it has all and follows new messages. */
  #loadedRows = 0;
  #hasLoadBegun = false;
  /** Hashes that are absent from the hash index, cached for the later steps of a look-up. */
  readonly #absent = new LruCache<number, true>(PRINT_ROWS.absentMax);
  readonly #tail = new ByteBuilder();
  #tailRow = -1;
  #isDirty = false;
  #trimmedRows = 0;

  constructor(overlay: Overlay, messageList: MessageList, hashes: HashIndex) {
    this.#overlay = overlay;
    this.#messageList = messageList;
    this.#hashes = hashes;
  }

  /** Call this after a message with a once key is appended to the message list. */
  follow(topicNumber: number, { encoded: { view }, onceAt }: IndexTerms): void {
    const number = this.#messageList.next - 1;
    if (rowOf(number) !== this.#tailRow) {
      this.writeDirty();
      this.#tailRow = rowOf(number);
      const stored = this.#overlay.get(rowKey(this.#tailRow));
      this.#tail.clear().append(stored ?? new Uint8Array(0));
    }
    const sizeBytes = termSizeBytesAt(view, onceAt);
    const high = termHash(topicNumber, view, onceAt, sizeBytes);
    const low = termHash(~topicNumber, view, onceAt, sizeBytes);
    this.#tail.u32(high).u32(low);
    this.#isDirty = true;
    this.#absent.delete(high | 0);
    if (this.#isLoaded) this.#filter.add(high | 0, low | 0, number);
  }

  /** Whether a key has been applied since the start, and `load` has not been called. */
  get awaitsLoad(): boolean {
    return this.#tailRow >= 0 && !this.#hasLoadBegun;
  }

  /** Builds the filter, in many turns of the event loop. A second call does nothing. @throws ViewRevoked */
  async load(): Promise<void> {
    if (this.#hasLoadBegun) return;
    this.#hasLoadBegun = true;
    while (!this.#isLoaded) await this.#loadSome();
  }

  /** If false, no record of the topic has the key. Reads nothing from the database. */
  mayHave(topicNumber: number, key: string): boolean {
    if (!this.#isLoaded) return true;
    const { view, length } = onceTermOf(key);
    const high = termHash(topicNumber, view, 0, length);
    return this.#filter.mayHave(high | 0, termHash(~topicNumber, view, 0, length) | 0);
  }

  /** Brings the pages that `offsetsOf` will read into memory, on another thread. */
  async warm(topicNumber: number, key: string, depth: Depth = 'all'): Promise<void> {
    const hash = hashOf(topicNumber, key);
    if (!this.mayHave(topicNumber, key) || this.#absent.get(hash | 0)) return;
    await this.#hashes.warm(hash, depth === 'all' ? HASH_COLLISIONS_MAX + 1 : 1);
  }

  /** @returns the records with the key, newest first; null if too many have its hash to tell */
  offsetsOf(
    topicNumber: number,
    key: string,
    depth: Depth = 'all',
  ): readonly PhysicalOffset[] | null {
    if (!this.mayHave(topicNumber, key)) return [];
    const terms = new IndexTerms();
    const offsets = this.#numbersOf(hashOf(topicNumber, key), depth)?.flatMap((number) => {
      const unit = this.#messageList.read(number, terms);
      const hasKey = unit.topicNumber === topicNumber && terms.has(onceTermOf(key));
      return hasKey ? [unit.physicalOffset] : [];
    });
    return offsets ?? null;
  }

  /** Puts what is only in memory into the overlay. Called before every flush. */
  writeDirty(): void {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const { bytes, length } = this.#tail;
    this.#overlay.put(rowKey(this.#tailRow), new Uint8Array(bytes.subarray(0, length)));
  }

  /** Removes one row whose messages are all before the start of the log. */
  trim(): void {
    const { first } = this.#messageList;
    if (this.#trimmedRows === rowOf(first)) return;
    this.writeDirty();
    this.#filter.forgetBefore(first);
    const [dead] = this.#overlay.range(rowKey(this.#trimmedRows), rowKey(rowOf(first)));
    this.#trimmedRows = rowOf(dead ? readU64Key(dead.key, oncePrints.prefix.length) : first);
    if (dead !== undefined) this.#overlay.delete(dead.key);
  }

  get #isLoaded(): boolean {
    return this.#loadedRows === Number.POSITIVE_INFINITY;
  }

  #numbersOf(hash: number, depth: Depth): readonly number[] | null {
    if (this.#absent.get(hash | 0)) return [];
    const numbers: number[] = [];
    for (const number of this.#hashes.numbersOf(hash)) {
      if (numbers.push(number) > HASH_COLLISIONS_MAX) return null;
      if (depth === 'newest') break;
    }
    if (numbers.length === 0) this.#absent.set(hash | 0, true);
    return numbers;
  }

  async #loadSome(): Promise<void> {
    let row = Math.max(this.#loadedRows, rowOf(this.#messageList.first));
    const end = Math.min(row + PRINT_ROWS.warmedMax, rowOf(this.#messageList.next) + 1);
    await this.#overlay.warm(Array.from({ length: end - row }, (_, at) => rowKey(row + at)));
    for (let count = 0; row < end && count < PRINT_ROWS.loadedKeysMax; row++)
      count += this.#load(row);
    this.#loadedRows = row > rowOf(this.#messageList.next) ? Number.POSITIVE_INFINITY : row;
  }

  /** @returns the number of fingerprints in the row */
  #load(row: number): number {
    const { bytes, length } = this.#tail;
    const prints =
      row === this.#tailRow ? bytes.subarray(0, length) : this.#overlay.get(rowKey(row));
    if (prints === null) return 0;
    const [view, lastNumber] = [viewOf(prints), (row + 1) * MESSAGES_PER_ROW - 1];
    for (let at = 0; at < prints.length; at += PRINT_SIZE_BYTES) {
      this.#filter.add(view.getInt32(at), view.getInt32(at + 4), lastNumber);
    }
    return prints.length / PRINT_SIZE_BYTES;
  }
}

function hashOf(topicNumber: number, key: string): number {
  const { view, length } = onceTermOf(key);
  return termHash(topicNumber, view, 0, length);
}

function rowOf(number: number): number {
  return Math.floor(number / MESSAGES_PER_ROW);
}

function rowKey(row: number): KvKey {
  return oncePrints.prefix + u64Key(row * MESSAGES_PER_ROW);
}
