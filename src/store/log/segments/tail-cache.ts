/**
 * The newest entries with their bytes, bounded in bytes: what live followers and consumers ask for.
 * It keeps the caller's arrays, no copies. An entry that is not durable yet is never dropped, because
 * it cannot be read back; the caller bounds how many of those there are.
 */

import { assert } from '../../../base/assert.ts';
import { LogIndex } from '../../../base/units.ts';
import type { StoredEntry } from '../commit-log.ts';
import { COMMITTED_CACHE_SIZE_BYTES_MAX } from '../limits.ts';

/** Empty slots at the front are released once there are this many and they are most of the array. */
const DROPPED_MIN = 1024;

export class TailCache {
  readonly #sizeBytesMax: number;
  #entries: (StoredEntry | null)[] = [];
  /** Empty slots at the front of the array. */
  #dropped = 0;
  #firstIndex = 1;
  #sizeBytes = 0;

  constructor(sizeBytesMax: number, nextIndex: LogIndex) {
    this.#sizeBytesMax = sizeBytesMax;
    this.#firstIndex = nextIndex;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  append(entry: StoredEntry): void {
    assert(entry.desc.index === this.#nextIndex, 'the cache has no holes');
    this.#entries.push(entry);
    this.#sizeBytes += entry.bytes.length;
  }

  /** Drops the oldest entries beyond the bound, as far as they are durable. */
  shrink(durableIndex: LogIndex, commitIndex: LogIndex): void {
    const committedBytesMax = Math.min(this.#sizeBytesMax, COMMITTED_CACHE_SIZE_BYTES_MAX);
    while (this.#firstIndex <= durableIndex) {
      const sizeBytesMax = this.#firstIndex <= commitIndex ? committedBytesMax : this.#sizeBytesMax;
      if (this.#sizeBytes <= sizeBytesMax || !this.#dropOldest()) break;
    }
    this.#giveBack();
  }

  /** Drops the entries up to `index`: they are not part of the log any more. */
  forgetThrough(index: LogIndex): void {
    while (this.#firstIndex <= index && this.#dropOldest());
    this.#giveBack();
  }

  /** Empties the cache; the new log continues with `nextIndex`. */
  resetTo(nextIndex: LogIndex): void {
    this.#entries = [];
    this.#dropped = 0;
    this.#firstIndex = nextIndex;
    this.#sizeBytes = 0;
  }

  truncateFrom(index: LogIndex): void {
    if (index <= this.#firstIndex) {
      this.resetTo(index);
      return;
    }
    const removed = this.#entries.splice(this.#dropped + index - this.#firstIndex);
    for (const entry of removed) this.#sizeBytes -= entry?.bytes.length ?? 0;
  }

  at(index: LogIndex): StoredEntry | null {
    if (index < this.#firstIndex) return null;
    return this.#entries[this.#dropped + index - this.#firstIndex] ?? null;
  }

  /** The entries [from, to]; null unless all are cached. */
  range(from: LogIndex, to: LogIndex): readonly StoredEntry[] | null {
    if (from < this.#firstIndex || to >= this.#nextIndex || from > to) return null;
    const start = this.#dropped + from - this.#firstIndex;
    // Only places before `start` are empty.
    return this.#entries.slice(start, start + (to - from) + 1) as StoredEntry[];
  }

  /** Entry `from`, and as many up to `to` as fit the bound with it; null if `from` is not here. */
  within(from: LogIndex, to: LogIndex, sizeBytesMax: number): readonly StoredEntry[] | null {
    const entries: StoredEntry[] = [];
    let sizeBytes = 0;
    for (let entry = this.at(from); entry !== null && entry.desc.index <= to;) {
      sizeBytes += entry.bytes.length;
      if (entries.length > 0 && sizeBytes > sizeBytesMax) break;
      entries.push(entry);
      entry = this.at(LogIndex(from + entries.length));
    }
    return entries.length === 0 ? null : entries;
  }

  /** @returns false when there is none */
  #dropOldest(): boolean {
    const oldest = this.#entries[this.#dropped];
    if (!oldest) return false;
    this.#sizeBytes -= oldest.bytes.length;
    // Keep no reference: the array itself is compacted only now and then.
    this.#entries[this.#dropped] = null;
    this.#dropped += 1;
    this.#firstIndex += 1;
    return true;
  }

  #giveBack(): void {
    if (this.#dropped < DROPPED_MIN || this.#dropped * 2 < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#dropped);
    this.#dropped = 0;
  }

  get #nextIndex(): number {
    return LogIndex(this.#firstIndex + this.#entries.length - this.#dropped);
  }
}
