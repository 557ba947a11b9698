/**
 * Whether a directory is still its owner's. An owner may have been stopped for so long that another process
 * took over, and an older release may have taken LOCK for stale. Who takes over puts its own LOCK there
 * before it reads the log. So what was synced before LOCK was still ours is in the log that the new owner
 * finds, and may be acknowledged; nothing else may.
 *
 * Synchronous, for the disk thread (disk-worker.ts), which looks between each sync and its report.
 */
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { codeOf } from '../disk-errors.ts';

export interface LockGuard {
  readonly directory: string;
  /** Of the file LOCK. */
  readonly path: string;
  /** Inode of our LOCK; the owner has it open, so that no other file gets the number. */
  readonly file: bigint;
  /** The file system may answer from memory what other machines have changed. */
  readonly isRemote: boolean;
}

/** A LOCK that is gone counts, too: another owner may have come, worked, and left in order. */
export function isTaken(guard: LockGuard): boolean {
  return (guard.isRemote ? inodeAnew(guard.path) : inodeOf(guard.path)) !== guard.file;
}

function inodeOf(path: string): bigint | null {
  return statSync(path, { bigint: true, throwIfNoEntry: false })?.ino ?? null;
}

/** Network file systems ask their server when a file is opened, at the latest. */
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
