/**
 * Turns appends at any position into writes of whole blocks from aligned memory. O_DIRECT needs that, and the page cache would
 * read a partly written block from the device first.
 *
 * The last block is written again by the next append, with the bytes that it already had. The page cache does the same.
 *
 * The first write of a reserved block also changes the file's metadata, which makes a small sync two to three times slower.
 * So a small append writes zeros ahead, and the next ones find their blocks written (ADR-19).
 */
import { KIB, MIB } from '../../../base/sizes.ts';
import { alignedMemory, blockEndOf, blockStartOf } from './aligned-memory.ts';

/** The largest single write. A larger append is split. */
const STEP_SIZE_BYTES = MIB;
/** From this size on, writing the blocks twice costs more than the change of metadata. */
export const SMALL_APPEND_SIZE_BYTES_MAX = 64 * KIB;
/** A small append writes this many zeros ahead. A larger amount slows the sync of that append. */
export const ZEROS_AHEAD_SIZE_BYTES = 256 * KIB;

export interface AppendTarget {
  /** The size of the file. Padding never goes beyond it. */
  readonly sizeBytes: number;
  write(position: number, bytes: Uint8Array): void;
  /** Receives whole blocks only. */
  writeUncached(position: number, blocks: Uint8Array): void;
}

export interface Append {
  readonly position: number;
  /** Only zeros may follow these bytes in the file. */
  readonly bytes: Uint8Array;
  readonly isCached: boolean;
}

export class BlockAppender {
  #memory: Buffer | null = null;
  /** Where the last append ended. The memory begins with the bytes of its block that precede that position. */
  #end: { readonly file: AppendTarget; readonly position: number } | null = null;
  /** Made when first needed, and never written. */
  #zeros: Buffer | null = null;
  /** The file of the last append is written up to this position. */
  #writtenUntil = 0;

  append(file: AppendTarget, { position, bytes, isCached }: Append): void {
    const end = position + bytes.length;
    const knowsBlock = this.#end?.file === file && this.#end.position === position;
    this.#end = null;
    if (!knowsBlock) this.#writtenUntil = 0;
    const from = knowsBlock ? position : blockEndOf(position);
    if (from > end || blockEndOf(end) > file.sizeBytes) {
      file.write(position, bytes);
      return;
    }
    if (from > position) file.write(position, bytes.subarray(0, from - position));
    this.#memory ??= alignedMemory(STEP_SIZE_BYTES);
    const memory = this.#memory;
    const writeBlocks = (start: number, blocks: Uint8Array): void =>
      isCached ? file.write(start, blocks) : file.writeUncached(start, blocks);
    for (let at = from; at < end;) {
      const start = blockStartOf(at);
      const sizeBytes = Math.min(end - start, memory.length);
      const blocks = memory.subarray(0, blockEndOf(sizeBytes));
      // `set` copies from shared memory word by word; `fill` is one memcpy.
      blocks.fill(bytes.subarray(at - position), at - start, sizeBytes).fill(0, sizeBytes);
      writeBlocks(start, blocks);
      memory.copyWithin(0, blockStartOf(sizeBytes), sizeBytes);
      at = start + sizeBytes;
    }
    this.#end = { file, position: end };
    if (end <= this.#writtenUntil) return;
    const zerosAt = blockEndOf(end);
    this.#writtenUntil = zerosAt;
    if (bytes.length > SMALL_APPEND_SIZE_BYTES_MAX) return;
    this.#writtenUntil = Math.min(zerosAt + ZEROS_AHEAD_SIZE_BYTES, blockStartOf(file.sizeBytes));
    this.#zeros ??= alignedMemory(ZEROS_AHEAD_SIZE_BYTES);
    writeBlocks(zerosAt, this.#zeros.subarray(0, this.#writtenUntil - zerosAt));
  }

  /** Call it before any other write to the file, which may change the last block. */
  forget(file: AppendTarget): void {
    if (this.#end?.file === file) this.#end = null;
  }
}
