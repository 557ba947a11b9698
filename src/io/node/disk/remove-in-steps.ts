/**
 * Frees the blocks of a large file a few at a time. A file system that is mounted with `discard` tells the device about each
 * freed block, and every sync on that device waits meanwhile. All replicas delete a segment at the same time, so the majority
 * does not hide that pause (ADR-20).
 */
import { type FileHandle, open } from 'node:fs/promises';
import { MIB } from '../../../base/sizes.ts';
import { attempting, codeOf } from '../disk-errors.ts';

/** Smaller steps make the removal slower, and larger ones delay the syncs longer. */
export const FREE_STEP_SIZE_BYTES = 4 * MIB;

/**
 * The file is missing or read-only, a network or FUSE file system has dropped it with its name, or a full copy-on-write
 * file system cannot shorten it. The system then frees all of it at once.
 */
const CANNOT_SHORTEN: ReadonlySet<string> = new Set([
  'ENOENT',
  'EACCES',
  'EPERM',
  'ESTALE',
  'ENOSPC',
  'EDQUOT',
]);

/** @param removeName must be durable when it resolves, so that no crash leaves a shortened file under that name */
export async function removeInSteps(path: string, removeName: () => Promise<void>): Promise<void> {
  const handle = await ifPossible(path, () => open(path, 'r+'));
  try {
    await removeName();
    if (handle !== null) await ifPossible(path, () => shorten(handle));
  } finally {
    await attempting('remove', path, async () => handle?.close());
  }
}

async function shorten(handle: FileHandle): Promise<void> {
  const { nlink, size } = await handle.stat();
  // A hard link, or the target of a symbolic link, keeps its bytes.
  if (nlink > 0) return;
  for (let left = size - FREE_STEP_SIZE_BYTES; left > 0; left -= FREE_STEP_SIZE_BYTES) {
    await handle.truncate(left);
  }
}

function ifPossible<T>(path: string, call: () => Promise<T>): Promise<T | null> {
  return attempting('remove', path, () =>
    call().catch((error: unknown) => {
      if (!CANNOT_SHORTEN.has(codeOf(error))) throw error;
      return null;
    }),
  );
}
