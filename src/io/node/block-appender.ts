/**
 * Turns appends at any position into writes of whole blocks from aligned memory. O_DIRECT needs that, and the page cache would
 * read a partly written block from the device first.
 *
 * The last block is written again by the next append, with the bytes that it already had. The page cache does the same.
 */
import { MIB } from '../../base/sizes.ts';
import { alignedMemory, BLOCK_SIZE_BYTES, blockEndOf, blockStartOf } from './aligned-memory.ts';

/** Of one write; a larger append takes several. */
const STEP_SIZE_BYTES = MIB;

export interface AppendTarget {
  /** No write goes beyond it. */
  readonly sizeBytes: number;
  writeBlocks(position: number, blocks: Uint8Array): void;
  write(position: number, bytes: Uint8Array): void;
}

export class BlockAppender {
  #memory: Buffer | null = null;
  /** Where the last append ended. The memory begins with the bytes of its block that precede that position. */
  #end: { readonly file: object; readonly position: number } | null = null;

  /** Only zeros may follow the bytes in the file. @param file identifies the file of the target */
  append(file: object, target: AppendTarget, position: number, bytes: Uint8Array): void {
    const end = position + bytes.length;
    const knowsBlock = this.#end?.file === file && this.#end.position === position;
    this.#end = null;
    const from = knowsBlock ? position : blockEndOf(position);
    if (from > end || blockEndOf(end) > target.sizeBytes) {
      target.write(position, bytes);
      return;
    }
    if (from > position) target.write(position, bytes.subarray(0, from - position));
    for (let at = from; at < end; ) at += this.#step(target, at, bytes.subarray(at - position));
    this.#end = { file, position: end };
  }

  /** Call it before any other write to the file, which may change the last block. */
  forget(file: object): void {
    if (this.#end?.file === file) this.#end = null;
  }

  /** @returns how many of the bytes it wrote */
  #step(target: AppendTarget, position: number, bytes: Uint8Array): number {
    this.#memory ??= alignedMemory(STEP_SIZE_BYTES);
    const memory = this.#memory;
    const from = position % BLOCK_SIZE_BYTES;
    const to = Math.min(from + bytes.length, memory.length);
    // `set` copies from shared memory word by word; `fill` is one memcpy.
    memory.fill(bytes, from, to).fill(0, to, blockEndOf(to));
    target.writeBlocks(position - from, memory.subarray(0, blockEndOf(to)));
    memory.copyWithin(0, blockStartOf(to), to);
    return to - from;
  }
}
