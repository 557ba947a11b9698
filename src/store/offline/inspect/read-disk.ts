/** Read-only access to the disk: nothing in this folder can write, lock or create. */
import { type Disk, DiskError } from '../../../io/disk.ts';

export type ReadDisk = Pick<Disk, 'list' | 'sizeOf' | 'read'>;

/** The first bytes of a file. A missing or unreadable file reads as empty, so its slots or notes count as damaged. */
export async function fileHead(
  disk: ReadDisk,
  path: string,
  sizeBytesMax: number,
): Promise<{ readonly sizeBytes: number | null; readonly bytes: Uint8Array }> {
  const sizeBytes = await disk.sizeOf(path);
  if (sizeBytes === null) return { sizeBytes, bytes: new Uint8Array(0) };
  try {
    const bytes = await disk.read(path, 0, Math.min(sizeBytes, sizeBytesMax));
    return { sizeBytes, bytes };
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== 'EIO') throw error;
    return { sizeBytes, bytes: new Uint8Array(0) };
  }
}
