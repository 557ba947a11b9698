/** Finds the process that uses a directory (disk-lock.ts), without writing anything. */
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { attempting, codeOf } from '../disk-errors.ts';
import { isRunningHere, LOCK_NAME, readOwner } from './disk-lock-owner.ts';
import { BUSY, flock } from './flock.ts';

/** `pid` is null if the holder is alive but not visible in this pid namespace. */
export interface LockHolder {
  readonly pid: number | null;
}

/** @returns null if the directory is unused or missing */
export function lockHolder(directory: string): Promise<LockHolder | null> {
  return attempting('read the lock of', directory, async () => {
    const owner = await readOwner(directory);
    if (owner !== null && (await isRunningHere(owner))) return { pid: owner.pid };
    const isLocked = (await isBusy(directory)) || (await isBusy(join(directory, LOCK_NAME)));
    return isLocked ? { pid: null } : null;
  });
}

/** No server starts on a file system without locks, so a copy that lies there is free to be read. */
async function isBusy(path: string): Promise<boolean> {
  try {
    await using file = await open(path, 'r');
    return (await flock(file, 'shared')) === BUSY;
  } catch (error) {
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return false;
    throw error;
  }
}
