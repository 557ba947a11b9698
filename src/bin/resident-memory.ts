/** Keeps the resident memory of a busy broker near what it uses, whatever the size of its database (ADR-17). */
import { MIB } from '../base/sizes.ts';
import type { Clock } from '../io/clock.ts';
import type { MemoryRelease } from '../io/node/memory-release.ts';

export const RESIDENT_MEMORY = {
  checkMs: 250,
  /** An idle broker stays below it, and does not pay the 3 MiB for the package. */
  busySizeBytes: 128 * MIB,
  /** Growth since the last release that starts the next one. */
  growthSizeBytes: 4 * MIB,
  /** Most trimmed pages are needed again soon, and each costs a page fault then. */
  trimMs: 10_000,
} as const;

export interface ResidentMemoryOptions {
  readonly clock: Clock;
  readonly residentBytes: () => number;
  readonly load: () => MemoryRelease;
  /** Nothing is released from then on. */
  readonly onUnavailable: (why: string) => void;
}

export function limitResidentMemory(options: ResidentMemoryOptions): void {
  const { clock, residentBytes, load, onUnavailable } = options;
  const { checkMs, busySizeBytes, growthSizeBytes, trimMs } = RESIDENT_MEMORY;
  let release: MemoryRelease | null = null;
  let lowestBytes = 0;
  let trimmedAtMs = Number.NEGATIVE_INFINITY;

  const releaseIfGrown = (): void => {
    const sizeBytes = residentBytes();
    lowestBytes = Math.min(lowestBytes, sizeBytes);
    if (sizeBytes < Math.max(busySizeBytes, lowestBytes + growthSizeBytes)) return;
    release ??= load();
    release.unmapDatabasePages();
    if (clock.monotonicMs() - trimmedAtMs >= trimMs) {
      release.trimHeap();
      trimmedAtMs = clock.monotonicMs();
    }
    lowestBytes = residentBytes();
  };
  const check = (): void => {
    try {
      releaseIfGrown();
    } catch (error) {
      // A missing package, a hidden /proc and a refused call each throw a plain Error. The broker works without them.
      if (!(error instanceof Error)) throw error;
      onUnavailable(error.message);
      return;
    }
    clock.setTimer(checkMs, check);
  };
  clock.setTimer(checkMs, check);
}
