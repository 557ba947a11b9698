/**
 * flock(2). The lock belongs to the open file, so the kernel releases it however the process ends, and it holds between
 * containers. Node opens every file with O_CLOEXEC, so child processes do not inherit it.
 */
import type { FileHandle } from 'node:fs/promises';
import { systemCall } from '../libc.ts';

/** From sys/file.h; the same on Linux and macOS. */
const [LOCK_SH, LOCK_EX, LOCK_NB] = [1, 2, 4];

/** Another open file has the lock. */
export const BUSY = 'EAGAIN';

const call = systemCall('int flock(int fd, int operation)');

/** Does not wait. @returns null once the file is locked, or else the name of the error */
export function flock(file: FileHandle, mode: 'exclusive' | 'shared'): Promise<string | null> {
  return call(file.fd, (mode === 'exclusive' ? LOCK_EX : LOCK_SH) | LOCK_NB);
}
