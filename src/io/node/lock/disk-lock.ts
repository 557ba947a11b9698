/**
 * Keeps two processes from using one directory, by flock(2) on the directory and on its file LOCK. The directory's lock
 * cannot be deleted, but a network file system passes only the locks of files on to other machines.
 *
 * LOCK names the owner (disk-lock-owner.ts). Every owner creates a new one, so that an earlier owner whom the lock did
 * not reach ends before it acknowledges anything more (disk-lock-guard.ts).
 */
import { constants } from 'node:fs';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FatalError } from '../../../base/errors.ts';
import type { DirectoryLock } from '../../disk.ts';
import { attempting } from '../disk-errors.ts';
import { isTaken, type LockGuard } from './disk-lock-guard.ts';
import { isRunningHere, LOCK_NAME, nameOf, ownerHere, readOwner } from './disk-lock-owner.ts';
import { BUSY, flock } from './flock.ts';

/** A probe (lock-probe.ts) holds the lock briefly, so a busy lock is tried again. */
const ATTEMPTS_MAX = 4;
const ATTEMPT_PAUSE_MS = 30;

export interface GuardedLock extends DirectoryLock {
  readonly guard: LockGuard;
}

/** The garbage collector would close the files of a lock that its caller has dropped. */
const held = new Set<GuardedLock>();

/**
 * @param lockCall replaced in tests
 * @throws FatalError `directoryLocked`, or `badConfiguration` if the file system has no locks
 */
export async function lockDirectory(directory: string, lockCall = flock): Promise<GuardedLock> {
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    if (attempts > 0) await delay(ATTEMPT_PAUSE_MS);
    const outcome = await attempting('lock', directory, () => tryLock(directory, lockCall));
    if (typeof outcome !== 'string') return outcome;
    if (outcome === BUSY) continue;
    throw new FatalError(
      'badConfiguration',
      `Cannot lock ${directory}: its file system has no working locks (flock failed with ${outcome}). Use a local file system`,
    );
  }
  const who = (await userOf(directory)) ?? 'another process';
  throw new FatalError('directoryLocked', `Cannot lock ${directory}: ${who} is using it`);
}

/** @returns the lock, or the name of flock's error */
async function tryLock(directory: string, lockCall: typeof flock): Promise<GuardedLock | string> {
  const path = join(directory, LOCK_NAME);
  const files: FileHandle[] = [];
  let lock: GuardedLock | null = null;
  try {
    const folder = await open(directory, 'r');
    files.push(folder);
    const refusal = await lockCall(folder, 'exclusive');
    if (refusal !== null) return refusal;
    // A copy of a directory that is in use, or that of a 0.6.0 on a machine without the program `flock`.
    if (await isRunningHere(await readOwner(directory))) return BUSY;
    // The first round may find, lock and delete the file of an earlier owner.
    for (let round = 0; round < 2; round++) {
      const file = await open(path, constants.O_RDWR | constants.O_CREAT);
      files.push(file);
      const code = await lockCall(file, 'exclusive');
      if (code !== null) return code;
      const { ino, size } = await file.stat({ bigint: true });
      const guard = { directory, path, file: ino };
      // Its owner has deleted it since we opened it.
      if (isTaken(guard)) return BUSY;
      if (size === 0n) {
        await file.writeFile(`${JSON.stringify(await ownerHere())}\n`);
        lock = heldLock(guard, files);
        return lock;
      }
      await rm(path);
    }
    return BUSY;
  } finally {
    if (lock === null) await closeAll(files);
  }
}

function heldLock(guard: LockGuard, files: readonly FileHandle[]): GuardedLock {
  const release = async (): Promise<void> => {
    try {
      if (!isTaken(guard)) await rm(guard.path, { force: true });
    } finally {
      held.delete(lock);
      await closeAll(files);
    }
  };
  let releasing: Promise<void> | null = null;
  const lock: GuardedLock = {
    guard,
    release: () => {
      releasing ??= attempting('release', guard.path, release);
      return releasing;
    },
  };
  held.add(lock);
  return lock;
}

async function closeAll(files: readonly FileHandle[]): Promise<void> {
  await Promise.all(files.map((file) => file.close()));
}

/** @returns the fatal error for a process that has lost its directory */
export async function lostError(directory: string): Promise<FatalError> {
  const who = await userOf(directory);
  const how = who === null ? 'its file LOCK is gone' : `${who} has taken it over`;
  return new FatalError('directoryLocked', `Cannot continue with ${directory}: ${how}`);
}

async function userOf(directory: string): Promise<string | null> {
  const owner = await readOwner(directory);
  return owner === null ? null : nameOf(owner, await ownerHere());
}
