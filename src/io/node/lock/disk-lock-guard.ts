/**
 * Checks that this process still owns a directory. Somebody may have deleted or replaced it, or taken it over from a
 * machine that the lock does not reach. A new owner writes its LOCK before it reads the log. So data that was synced
 * while LOCK was still ours is in the log that the new owner reads, and only such data may be acknowledged.
 *
 * Synchronous, because the disk thread (disk-worker.ts) checks between each sync and its report.
 */
import { statSync } from 'node:fs';

export interface LockGuard {
  readonly directory: string;
  /** Path of the file LOCK. */
  readonly path: string;
  /** Inode of our LOCK. The owner keeps the file open, so the number is not reused. */
  readonly file: bigint;
}

/** A missing LOCK counts as taken: another owner may have started, written and stopped cleanly. */
export function isTaken(guard: LockGuard): boolean {
  return statSync(guard.path, { bigint: true, throwIfNoEntry: false })?.ino !== guard.file;
}
