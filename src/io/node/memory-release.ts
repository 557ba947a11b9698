/** Returns resident pages to the system, through the C library (ADR-17). */
import { readFileSync } from 'node:fs';
import { loadLibc } from './libc.ts';

const MADV_DONTNEED = 4;
/**
 * Only shared, read-only maps of LMDB's file. The kernel brings their pages back unchanged at the next read; on private
 * memory the same advice would replace the contents by zeros.
 */
const DATABASE_MAP = /^([\da-f]+)-([\da-f]+) r--s .*\/data\.mdb$/gm;

export interface MemoryRelease {
  /** The pages stay in the page cache. @throws Error if the kernel refuses */
  unmapDatabasePages(): void;
  /** Returns the free pages of `malloc` to the system. */
  trimHeap(): void;
}

/** @throws Error where the package or the calls are missing */
export function loadMemoryRelease(): MemoryRelease {
  const libc = loadLibc();
  const madvise = libc.func('int madvise(uintptr_t address, size_t size, int advice)');
  // musl has no such call: its allocator returns free pages by itself.
  const isGlibc = /\/libc(\.so\.6|-[\d.]+\.so)$/m.test(readMaps());
  const mallocTrim = isGlibc ? libc.func('int malloc_trim(size_t pad)') : null;
  return {
    // It must stay synchronous: only this thread closes a database, so no address can change its owner meanwhile.
    unmapDatabasePages: () => {
      for (const [, fromHex, toHex] of readMaps().matchAll(DATABASE_MAP)) {
        const from = BigInt(`0x${fromHex}`);
        if (madvise(from, BigInt(`0x${toHex}`) - from, MADV_DONTNEED) === 0) continue;
        throw new Error(`madvise failed with errno ${libc.errno()}`);
      }
    },
    trimHeap: () => void mallocTrim?.(0),
  };
}

function readMaps(): string {
  return readFileSync('/proc/self/maps', 'latin1');
}
