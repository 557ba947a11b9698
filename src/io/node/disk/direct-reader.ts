/**
 * Reads past the page cache (O_DIRECT): it gets what the device holds, and nothing stays in memory. Measured on ext4: 0.5 to 1 GB/s
 * in reads of 1 MiB.
 */
import { constants, type FileHandle, open } from 'node:fs/promises';
import { MIB } from '../../../base/sizes.ts';
import { codeOf } from '../disk-errors.ts';
import { alignedMemory, blockEndOf, blockStartOf, O_DIRECT } from './aligned-memory.ts';

/** The largest single read. A larger request is split. */
const STEP_SIZE_BYTES = MIB;

export class DirectReader {
  /** Made when first needed. */
  #memory: Uint8Array | null = null;
  /** Serialises reads, which share one buffer. Never rejects. */
  #lastRead: Promise<void> = Promise.resolve();

  /**
   * Fills the bytes, up to the end of the file.
   * @returns the filled part; null if direct reads are not supported
   */
  read(path: string, position: number, bytes: Uint8Array): Promise<Uint8Array | null> {
    const reading = this.#lastRead.then(() => this.#read(path, position, bytes));
    this.#lastRead = reading.then(ignored, ignored);
    return reading;
  }

  async #read(path: string, position: number, bytes: Uint8Array): Promise<Uint8Array | null> {
    if (O_DIRECT === null) return null;
    try {
      await using handle = await open(path, constants.O_RDONLY | O_DIRECT);
      return await this.#readAligned(handle, position, bytes);
    } catch (error) {
      // tmpfs on older kernels and some network and stacked file systems lack direct reads, or need another alignment.
      if (codeOf(error) !== 'EINVAL') throw error;
      return null;
    }
  }

  async #readAligned(handle: FileHandle, position: number, bytes: Uint8Array): Promise<Uint8Array> {
    this.#memory ??= alignedMemory(STEP_SIZE_BYTES);
    const memory = this.#memory;
    const end = position + bytes.length;
    const alignedEnd = blockEndOf(end);
    for (let at = blockStartOf(position); at < end; at += memory.length) {
      const stepSizeBytes = Math.min(memory.length, alignedEnd - at);
      const { bytesRead } = await handle.read(memory, 0, stepSizeBytes, at);
      const from = Math.max(position, at);
      const to = Math.min(end, at + bytesRead);
      if (to > from) bytes.set(memory.subarray(from - at, to - at), from - position);
      if (bytesRead < stepSizeBytes && at + bytesRead < end) {
        return bytes.subarray(0, Math.max(0, at + bytesRead - position));
      }
    }
    return bytes;
  }
}

/** The caller of a read gets the error; the next read only waits for that read to end. */
function ignored(): void {}
