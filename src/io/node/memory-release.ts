/** Two calls of the C library that Node has no API for. Linux only, through the optional package `koffi` (ADR-17). */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

/** Named by a constant, so that the build leaves the package out of the bundle. */
const PACKAGE = 'koffi';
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

interface Koffi {
  load(path: null): {
    func(declaration: string): (...args: readonly (number | bigint)[]) => number;
  };
  errno(): number;
}

/** @throws Error where the package or the calls are missing */
export function loadMemoryRelease(): MemoryRelease {
  if (process.platform !== 'linux') throw new Error('This needs Linux');
  const koffi: Koffi = createRequire(import.meta.url)(PACKAGE);
  const libc = koffi.load(null);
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
        throw new Error(`madvise failed with errno ${koffi.errno()}`);
      }
    },
    trimHeap: () => void mallocTrim?.(0),
  };
}

function readMaps(): string {
  return readFileSync('/proc/self/maps', 'latin1');
}
