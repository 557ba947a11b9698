/**
 * Memory for O_DIRECT, which needs position, size and address aligned to the blocks of the device. Node does not say where a
 * buffer lies, but the memory of WebAssembly consists of whole pages.
 */
import { constants } from 'node:fs';
import { KIB } from '../../../base/sizes.ts';

/** Devices have blocks of 512 bytes or of this size. */
export const BLOCK_SIZE_BYTES = 4 * KIB;
/** null: the platform has no such flag. A file system that does not support it returns EINVAL. */
export const O_DIRECT = (constants.O_DIRECT as number | undefined) ?? null;

const WASM_PAGE_SIZE_BYTES = 64 * KIB;

/** Node has this global, but its types do not declare it. */
declare const WebAssembly: {
  readonly Memory: new (size: {
    readonly initial: number;
    readonly maximum: number;
  }) => { readonly buffer: ArrayBuffer };
};

/** Allocates zeros, which take no physical memory until they are overwritten. @param sizeBytes a multiple of 64 KiB */
export function alignedMemory(sizeBytes: number): Buffer {
  const pages = sizeBytes / WASM_PAGE_SIZE_BYTES;
  try {
    return Buffer.from(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer);
  } catch (error) {
    // V8 reserves gigabytes of address space, which `ulimit -v` may refuse. Unaligned memory leads to EINVAL.
    if (!(error instanceof RangeError)) throw error;
    return Buffer.alloc(sizeBytes);
  }
}

export function blockStartOf(position: number): number {
  return position - (position % BLOCK_SIZE_BYTES);
}

export function blockEndOf(position: number): number {
  return blockStartOf(position + BLOCK_SIZE_BYTES - 1);
}
