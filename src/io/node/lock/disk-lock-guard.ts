/**
 * Checks that this process still owns a directory. Another process may have taken over during a long stall, or an older
 * release may have judged LOCK stale. A new owner writes its LOCK before it reads the log. So data that was synced
 * while LOCK was still ours is in the log that the new owner reads, and only such data may be acknowledged.
 *
 * Synchronous, because the disk thread (disk-worker.ts) checks between each sync and its report.
 */
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { codeOf } from '../disk-errors.ts';

export interface LockGuard {
  readonly directory: string;
  /** Path of the file LOCK. */
  readonly path: string;
  /** Inode of our LOCK. The owner keeps the file open, so the number is not reused. */
  readonly file: bigint;
  /** The file system may serve cached attributes of files that other machines have changed. */
  readonly isRemote: boolean;
}

/** A missing LOCK counts as taken: another owner may have started, written and stopped cleanly. */
export function isTaken(guard: LockGuard): boolean {
  return (guard.isRemote ? inodeAnew(guard.path) : inodeOf(guard.path)) !== guard.file;
}

function inodeOf(path: string): bigint | null {
  return statSync(path, { bigint: true, throwIfNoEntry: false })?.ino ?? null;
}

/** Opening a file makes a network file system refresh its attributes. */
function inodeAnew(path: string): bigint | null {
  let fd: number;
  try {
    fd = openSync(path, 'r');
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  }
  try {
    return fstatSync(fd, { bigint: true }).ino;
  } finally {
    closeSync(fd);
  }
}
