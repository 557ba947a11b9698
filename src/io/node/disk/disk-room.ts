/**
 * Space on a file system, in bytes. Blocks are counted in units of `f_frsize`, but Node.js 20 reports only `f_bsize`,
 * the preferred transfer size. On FUSE and virtiofs that may be 32 times larger, and a full disk would look empty.
 */
import { statfs } from 'node:fs/promises';
import type { DiskRoom } from '../../disk.ts';
import { systemCall } from '../libc.ts';

const statvfs = systemCall('int statvfs(const char *path, _Out_ unsigned long *fields)');
/** Room for a `struct statvfs`. It begins with `f_bsize` and `f_frsize` on Linux and macOS; its counts differ in width. */
const FIELD_COUNT = 64;

/** @throws an error with the `code` of the system */
export async function roomOf(directory: string): Promise<DiskRoom> {
  const { blocks, bavail } = await statfs(directory);
  const fields = new Array<number>(FIELD_COUNT).fill(0);
  const code = await statvfs(directory, fields);
  if (code !== null) throw Object.assign(new Error(`statvfs failed with ${code}`), { code });
  const unitBytes = Number(fields[1]);
  return { totalBytes: unitBytes * blocks, freeBytes: unitBytes * bavail };
}
