/**
 * Keeps two processes from using one directory, even on different machines. It takes three locks in order:
 *
 * 1. The kernel's lock on the directory (disk-lock-kernel.ts), which all processes of one machine see.
 * 2. On Linux, a listening socket in the abstract namespace, named by the directory's device and inode. It stays
 *    because c32f520 has no other lock that ends with its process. It does not reach across network namespaces
 *    (containers).
 * 3. The file LOCK, which names its owner and is touched as a heartbeat. It decides where the kernel cannot:
 *    disk-lock-claim.ts.
 *
 * A process that still loses the directory ends before it acknowledges anything more: disk-lock-guard.ts.
 */

import { stat } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { FatalError } from '../../../base/errors.ts';
import type { DirectoryLock } from '../../disk.ts';
import { attempting, codeOf } from '../disk-errors.ts';
import { sharedDelayMs } from '../shared-wake-ups.ts';
import { BEAT_EVERY_MS, claim } from './disk-lock-claim.ts';
import { LockFile } from './disk-lock-file.ts';
import type { LockGuard } from './disk-lock-guard.ts';
import { isLocal, type KernelLock, takeKernelLock } from './disk-lock-kernel.ts';
import { nameOf, ownerHere, presenceOf, readOwner } from './disk-lock-owner.ts';

export interface GuardedLock extends DirectoryLock {
  readonly guard: LockGuard;
}

/** @throws FatalError `directoryLocked` */
export async function lockDirectory(directory: string): Promise<GuardedLock> {
  const kernel = await takeKernelLock(directory, 'exclusive');
  if (kernel.kind === 'busy') throw await lockedError(directory);
  let socket: Server | null = null;
  const giveBack = async (): Promise<void> => {
    await closeServer(socket);
    if (kernel.kind === 'held') await kernel.handle.close();
  };
  try {
    if (process.platform === 'linux') socket = await bindLockSocket(directory);
    const file = await takeLockFile(directory, kernel);
    return new HeldLock(directory, file, giveBack);
  } catch (error) {
    await giveBack();
    throw error;
  }
}

/** The name of the lock's socket in the abstract namespace of Linux. */
export function lockSocketName(dev: number, ino: number): string {
  return `\0mq-raft-${dev}-${ino}`;
}

async function bindLockSocket(directory: string): Promise<Server> {
  const { dev, ino } = await attempting('look at', directory, () => stat(directory));
  const server = createServer((connection) => connection.destroy());
  server.unref();
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen({ path: lockSocketName(dev, ino), exclusive: true }, () => {
        server.off('error', reject);
        resolve();
      });
    });
  } catch (error) {
    if (codeOf(error) !== 'EADDRINUSE') throw error;
    throw await lockedError(directory);
  }
  return server;
}

async function closeServer(server: Server | null): Promise<void> {
  if (server === null) return;
  await new Promise<void>((resolve) => {
    server.close(() => resolve());
  });
}

async function takeLockFile(directory: string, kernel: KernelLock): Promise<LockFile> {
  const isRemote = !(await isLocal(directory));
  const hasKernelLock = kernel.kind === 'held';
  const isAlone = hasKernelLock && !isRemote;
  const self = await ownerHere(hasKernelLock);
  const file = await LockFile.make({ directory, self, isAlone, isRemote });
  try {
    const isOurs = await attempting('lock', directory, () => claim(file, isAlone));
    if (!isOurs) throw await lockedError(directory);
    await attempting('lock', directory, () => file.removeLeftovers());
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

/**
 * Touches LOCK periodically and checks that it is still ours, so that an idle owner also notices a takeover. That
 * rejection is deliberately unhandled and ends the process.
 *
 * The timer keeps this object, and with it the kernel's lock, alive even if the caller drops it.
 */
class HeldLock implements GuardedLock {
  readonly guard: LockGuard;
  readonly #directory: string;
  readonly #file: LockFile;
  readonly #giveBack: () => Promise<void>;
  #timer: NodeJS.Timeout;
  #beating: Promise<void> = Promise.resolve();
  #releasing: Promise<void> | null = null;

  constructor(directory: string, file: LockFile, giveBack: () => Promise<void>) {
    this.guard = file.guard;
    this.#directory = directory;
    this.#file = file;
    this.#giveBack = giveBack;
    this.#timer = this.#next();
  }

  release(): Promise<void> {
    clearTimeout(this.#timer);
    this.#releasing ??= this.#beating.finally(() => this.#file.remove()).finally(this.#giveBack);
    return this.#releasing;
  }

  #next(): NodeJS.Timeout {
    const beat = (): void => {
      this.#beating = this.#beat();
    };
    return setTimeout(beat, sharedDelayMs(BEAT_EVERY_MS)).unref();
  }

  async #beat(): Promise<void> {
    if (await this.#isLost()) throw await lostError(this.#directory);
    if (this.#releasing === null) this.#timer = this.#next();
  }

  async #isLost(): Promise<boolean> {
    try {
      await this.#file.touch();
      return !(await this.#file.isOurs());
    } catch (error) {
      // A full or failing disk, or no free descriptor. If another process takes over as a result, the guard notices.
      if (codeOf(error) === 'UNKNOWN') throw error;
      return false;
    }
  }
}

async function lockedError(directory: string): Promise<FatalError> {
  const who = (await userOf(directory)) ?? 'another process';
  return new FatalError('directoryLocked', `Cannot lock ${directory}: ${who} is using it`);
}

/** @returns the fatal error for a process that has lost its directory */
export async function lostError(directory: string): Promise<FatalError> {
  const who = await userOf(directory);
  const how = who === null ? 'its file LOCK is gone' : `${who} has taken it over`;
  return new FatalError('directoryLocked', `Cannot continue with ${directory}: ${how}`);
}

/** @returns null if LOCK names no process that may be alive; a new owner writes it shortly after taking the other locks */
async function userOf(directory: string): Promise<string | null> {
  const [owner, self] = [await readOwner(directory), await ownerHere(false)];
  if (owner === null || (await presenceOf(owner, self, false)) === 'gone') return null;
  return nameOf(owner, self);
}
