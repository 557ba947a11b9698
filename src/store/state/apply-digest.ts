/**
 * A running digest of everything that was applied and what came of it: two replicas that agree at an
 * index have applied the same records with the same results, and have written the same rows of metadata
 * (H19). It detects divergence, not forgery: 64 bits, mixed fast, because it runs for
 * every record.
 *
 * Rows of messages are left out: they only repeat the record and its result. So are rows that
 * are written when a replica happens to commit, or removed when nobody sees them any more.
 */
import { crc32, crc32OfBinary } from '../../base/crc32.ts';
import type { DigestWords } from './features/define-command.ts';
import { TABLES } from './features/table-forms.ts';
import { tableOf } from './kv/key-codec.ts';
import type { KvKey } from './kv/kv-store.ts';
import type { TableSet } from './tables/define-table.ts';
import type { CommittedEntry } from './tables/values.ts';

const ENTRY_TYPE_CODE = { data: 1, noop: 2, config: 3, filler: 4 } as const;
const TWO_TO_32 = 2 ** 32;

export class ApplyDigest implements DigestWords {
  // The halves are signed, because V8 boxes numbers above 2^31.
  #high: number;
  #low: number;
  /** The compared tables, by the prefix of their keys. */
  readonly #comparedTables: ReadonlySet<string>;

  constructor(high: number, low: number, tables: TableSet = TABLES) {
    const compared = tables.all.filter(({ isCompared }) => isCompared);
    this.#comparedTables = new Set(compared.map(({ prefix }) => prefix));
    this.#high = high | 0;
    this.#low = low | 0;
  }

  get words(): { readonly high: number; readonly low: number } {
    return { high: this.#high >>> 0, low: this.#low >>> 0 };
  }

  /** 16 hexadecimal digits. */
  toString(): string {
    return [this.#high, this.#low]
      .map((word) => (word >>> 0).toString(16).padStart(8, '0'))
      .join('');
  }

  /**
   * Adds an entry. Its results are added afterwards, record by record.
   * @param payloadCrc computed from the applied bytes, not taken from the header: memory can be corrupted in between
   */
  addEntry(entry: CommittedEntry, payloadCrc: number): void {
    this.u64(entry.index);
    this.u64(entry.term);
    this.u32(ENTRY_TYPE_CODE[entry.type]);
    this.u64(entry.payloadOffset);
    this.u32(payloadCrc);
  }

  /** Adds a row that a record has changed. */
  addChange(key: KvKey, value: Uint8Array | null): void {
    if (!this.#comparedTables.has(tableOf(key))) return;
    this.u32(crc32OfBinary(key));
    this.u32(value === null ? 0 : crc32(value, 1));
  }

  u64(value: number): void {
    this.u32(Math.floor(value / TWO_TO_32));
    this.u32(value >>> 0);
  }

  /** Each word changes both halves, and each half changes the other, so the order of words matters. */
  u32(word: number): void {
    let high = Math.imul(this.#high ^ word, 0x85ebca6b);
    let low = Math.imul((this.#low + word) | 0, 0xc2b2ae35) ^ 0x9e3779b9;
    high ^= low >>> 15;
    low ^= Math.imul(high, 0x27d4eb2f) >>> 13;
    this.#high = (Math.imul(high, 5) + low) | 0;
    this.#low = (low << 13) | (low >>> 19);
  }
}
