/** Keeps the resident memory of a busy broker near what it uses, whatever the size of its database (ADR-17). */
import { MIB } from '../../base/sizes.ts';
import type { Clock } from '../../io/clock.ts';
import type { MemoryRelease } from '../../io/node/memory-release.ts';

export const RESIDENT_MEMORY = {
  checkMs: 250,
  /** Retention deletes rows all over the file, and each page fault maps 64 KiB. That can add 100 MiB within `checkMs`. */
  growingCheckMs: 25,
  /** A broker counts as growing for this long after a release. */
  growingMs: 10_000,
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
  const { checkMs, growingCheckMs, growingMs, busySizeBytes, growthSizeBytes, trimMs } =
    RESIDENT_MEMORY;
  let release: MemoryRelease | null = null;
  let lowestBytes = 0;
  let trimmedAtMs = Number.NEGATIVE_INFINITY;
  let releasedAtMs = Number.NEGATIVE_INFINITY;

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
    releasedAtMs = clock.monotonicMs();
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
    const isGrowing = clock.monotonicMs() - releasedAtMs < growingMs;
    clock.setTimer(isGrowing ? growingCheckMs : checkMs, check);
  };
  clock.setTimer(checkMs, check);
}
