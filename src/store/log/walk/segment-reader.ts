/** Reads one segment through a bounded window, so that a walk makes few and large reads. */
import { assert } from '../../../base/assert.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import { SCAN_WINDOW_SIZE_BYTES } from '../limits.ts';
import type { SegmentSource } from './segment-source.ts';

export class SegmentReader {
  readonly path: string;
  readonly startOffset: PhysicalOffset;
  readonly sizeBytes: number;
  readonly #source: SegmentSource;
  #window: Uint8Array = new Uint8Array(0);
  #windowAt = 0;
  /** End of the last window that could not be read. Below it, only the requested bytes are read. */
  #badUntil = 0;

  constructor(source: SegmentSource) {
    this.#source = source;
    this.path = source.path;
    this.startOffset = source.startOffset;
    this.sizeBytes = source.sizeBytes;
  }

  has(position: number, sizeBytes: number): boolean {
    const end = this.#windowAt + this.#window.length;
    return position >= this.#windowAt && position + sizeBytes <= end;
  }

  /** @returns false if the range cannot be read, or the data ends before its end */
  async load(position: number, sizeBytes: number): Promise<boolean> {
    if (this.has(position, sizeBytes)) return true;
    if (position + sizeBytes > this.sizeBytes) return false;
    const wanted = Math.max(sizeBytes, SCAN_WINDOW_SIZE_BYTES);
    const windowSizeBytes = Math.min(wanted, this.sizeBytes - position);
    let bytes: Uint8Array | null = null;
    if (position >= this.#badUntil) {
      bytes = await this.#source.read(position, windowSizeBytes);
      if (bytes === null) this.#badUntil = position + windowSizeBytes;
    }
    bytes ??= await this.#source.read(position, sizeBytes);
    if (bytes === null) return false;
    this.#window = bytes;
    this.#windowAt = position;
    return bytes.length >= sizeBytes;
  }

  /** A view of loaded bytes. It keeps its whole window in memory, so copy bytes that are needed for long. */
  bytes(position: number, sizeBytes: number): Uint8Array {
    assert(this.has(position, sizeBytes), 'the bytes are loaded');
    const at = position - this.#windowAt;
    return this.#window.subarray(at, at + sizeBytes);
  }
}
