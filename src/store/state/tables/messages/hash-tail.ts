/** The entries of the newest block of the hash index (hash-index.ts), in order. */
import { ByteBuilder } from '../../../../base/byte-builder.ts';
import { ENTRY_SIZE_BYTES, MESSAGE_AT } from './hash-runs.ts';

const SLOT_MASK = 2 ** 16 - 1;

/**
 * A scan of a full block takes a tenth of a millisecond. So entries with equal low bits are chained, and only at a look-up:
 * a log in which nobody searches pays nothing for it.
 */
export class HashTail {
  readonly entries = new ByteBuilder();
  /** For each slot, the number of its newest entry. Entries count from 1, and 0 is none. */
  #newest: Uint32Array | null = null;
  /** For each chained entry, the one before it in its slot. */
  #before = [0];

  /** The messages with the hash, relative to the block, newest first. */
  *messagesOf(hash: number): Generator<number> {
    const newest = this.#chained();
    for (let entry = newest[hash & SLOT_MASK] ?? 0; entry > 0; entry = this.#before[entry] ?? 0) {
      const [{ view }, at] = [this.entries, (entry - 1) * ENTRY_SIZE_BYTES];
      if (view.getInt32(at) === (hash | 0)) yield view.getUint32(at + MESSAGE_AT);
    }
  }

  clear(): void {
    this.entries.clear();
    this.#newest = null;
    this.#before = [0];
  }

  #chained(): Uint32Array {
    this.#newest ??= new Uint32Array(SLOT_MASK + 1);
    const [{ length, view }, newest, before] = [this.entries, this.#newest, this.#before];
    for (let at = (before.length - 1) * ENTRY_SIZE_BYTES; at < length; at += ENTRY_SIZE_BYTES) {
      const slot = view.getInt32(at) & SLOT_MASK;
      newest[slot] = before.push(newest[slot] ?? 0) - 1;
    }
    return newest;
  }
}
