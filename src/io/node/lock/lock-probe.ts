/**
 * Finds the process that uses a directory, without writing anything. It checks LOCK, the kernel's lock, the lock's
 * socket (disk-lock.ts) and finally the heartbeat.
 */
import { stat } from 'node:fs/promises';
import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { DiskError } from '../../disk.ts';
import { attempting, codeOf } from '../disk-errors.ts';
import { lockSocketName } from './disk-lock.ts';
import { BEAT_EVERY_MS } from './disk-lock-claim.ts';
import { signsOfLife } from './disk-lock-file.ts';
import { isLocal, takeKernelLock } from './disk-lock-kernel.ts';
import { ownerHere, presenceOf, readOwner } from './disk-lock-owner.ts';

/** Enough for a report. A process that takes the directory over watches for longer (disk-lock-claim.ts). */
const WATCH_MS = 2 * BEAT_EVERY_MS;

/** `pid` is null if the holder is alive but not visible in this pid namespace. */
export interface LockHolder {
  readonly pid: number | null;
}

/** @returns null if the directory is unused or missing */
export async function lockHolder(directory: string): Promise<LockHolder | null> {
  const place = await placeOf(directory);
  if (place === null) return null;
  const owner = await attempting('read the lock of', directory, () => readOwner(directory));
  const self = await ownerHere(false);
  if (owner !== null && (await presenceOf(owner, self, false)) === 'alive') {
    return { pid: owner.pid };
  }
  const kernel = await takeKernelLock(directory, 'shared');
  if (kernel.kind === 'busy') return { pid: null };
  if (kernel.kind === 'held') await kernel.handle.close();
  const { dev, ino } = place;
  if (process.platform === 'linux' && (await isListening(lockSocketName(dev, ino)))) {
    return { pid: null };
  }
  if (owner === null) return null;
  const isAlone = kernel.kind === 'held' && (await isLocal(directory));
  if ((await presenceOf(owner, self, isAlone)) === 'gone') return null;
  const before = await signsOfLife(directory);
  await delay(WATCH_MS);
  return (await signsOfLife(directory)) === before ? null : { pid: null };
}

async function placeOf(directory: string): Promise<{ dev: number; ino: number } | null> {
  try {
    return await stat(directory);
  } catch (error) {
    const code = codeOf(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return null;
    throw new DiskError('look at', directory, code, { cause: error });
  }
}

function isListening(path: string): Promise<boolean> {
  return new Promise((resolve, reject) => {
    const socket = connect({ path });
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
    socket.once('error', (error) => {
      if (codeOf(error) === 'ECONNREFUSED') resolve(false);
      else reject(error);
    });
  });
}
