/**
 * Read-ahead for sequential readers of the log: a system call costs much more than the bytes that it returns. Random
 * reads get only the requested bytes.
 *
 * Only durable entries that never change may be read ahead; the caller passes that limit.
 */
import { CorruptionError } from '../../../base/errors.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import {
  READ_AHEAD_GAP_SIZE_BYTES_MAX,
  READ_AHEAD_SIZE_BYTES,
  READ_AHEAD_WINDOWS_MAX,
} from '../limits.ts';

/** Part of the log that was read, or is being read. */
interface Window {
  readonly start: number;
  readonly end: number;
  readonly bytes: Promise<Uint8Array>;
  loaded: Uint8Array | null;
}

export type ReadBytes = (offset: PhysicalOffset, sizeBytes: number) => Promise<Uint8Array>;

export class ReadAhead {
  readonly #read: ReadBytes;
  /** The most recently used window is last. */
  #windows: Window[] = [];

  constructor(read: ReadBytes) {
    this.#read = read;
  }

  /** The bytes, if an earlier read has brought them. */
  loaded(offset: PhysicalOffset, sizeBytes: number): Uint8Array | null {
    const window = this.#find(offset, offset + sizeBytes);
    if (window === null || window.loaded === null) return null;
    return window.loaded.subarray(offset - window.start, offset - window.start + sizeBytes);
  }

  /** @param limit end of the readable range; at least the end of the requested bytes */
  async read(offset: PhysicalOffset, sizeBytes: number, limit: number): Promise<Uint8Array> {
    // A large record fills the window alone; keeping it would only use memory.
    if (sizeBytes > READ_AHEAD_SIZE_BYTES) return this.#read(offset, sizeBytes);
    const end = offset + sizeBytes;
    const window = this.#find(offset, end) ?? this.#open(offset, end, limit);
    try {
      const at = offset - window.start;
      window.loaded = await window.bytes;
      return window.loaded.subarray(at, at + sizeBytes);
    } catch (error) {
      this.#windows = this.#windows.filter((each) => each !== window);
      const isExact = window.start === offset && window.end === end;
      if (!(error instanceof CorruptionError) || isExact) throw error;
      // The unreadable part may lie elsewhere in the window.
      return this.#read(offset, sizeBytes);
    }
  }

  #find(offset: PhysicalOffset, end: number): Window | null {
    const windows = this.#windows;
    const at = windows.findLastIndex((window) => window.start <= offset && end <= window.end);
    if (at < 0) return null;
    if (at < windows.length - 1) windows.push(...windows.splice(at, 1));
    return windows.at(-1) ?? null;
  }

  #open(offset: PhysicalOffset, end: number, limit: number): Window {
    // A longer read at the same place is no progress: the first one fetched the size of a record.
    const follows = this.#windows.some(
      (before) =>
        end > before.end &&
        offset > before.start &&
        offset - before.end <= READ_AHEAD_GAP_SIZE_BYTES_MAX,
    );
    const aheadEnd = Math.min(offset + READ_AHEAD_SIZE_BYTES, limit);
    const windowEnd = follows ? Math.max(end, aheadEnd) : end;
    const bytes = this.#read(offset, windowEnd - offset);
    const window = { start: offset, end: windowEnd, bytes, loaded: null };
    if (this.#windows.push(window) > READ_AHEAD_WINDOWS_MAX) this.#windows.shift();
    return window;
  }
}
