/**
 * A marker file that is durable before a repair's first write. A repair writes below the durable note, where a
 * start does not rewrite anything. If one of its syncs fails, the process ends, and the page cache may hold bytes
 * that never reached the device (H2). So a start that finds the marker reads past the page cache, and removes the
 * marker once the log is whole.
 */
import type { Disk } from '../../../io/disk.ts';
import type { LogPaths } from '../segments/log-paths.ts';

/** The file's content, for an operator who finds it. */
const WORDS = 'A repair writes into this log. The next start reads it past the page cache.\n';

export async function isMarked(disk: Pick<Disk, 'sizeOf'>, paths: LogPaths): Promise<boolean> {
  return (await disk.sizeOf(paths.repairing)) !== null;
}

export function mark(disk: Pick<Disk, 'writeFile'>, paths: LogPaths): Promise<void> {
  return disk.writeFile(paths.repairing, new TextEncoder().encode(WORDS));
}

/** Not synced: if the marker reappears after a power cut, one start merely takes longer. */
export function unmark(disk: Pick<Disk, 'remove'>, paths: LogPaths): Promise<void> {
  return disk.remove(paths.repairing);
}

/** Reads past the page cache, where the platform allows it. */
export function fromDevice(disk: Pick<Disk, 'readPastCache'>): Pick<Disk, 'read'> {
  return {
    read: async (path, position, sizeBytes) =>
      (await disk.readPastCache(path, position, sizeBytes)).bytes,
  };
}
