/** Where a walk gets the bytes of a segment. The sources differ in how they treat missing and unreadable bytes. */
import { CorruptionError } from '../../../base/errors.ts';
import type { PhysicalOffset } from '../../../base/units.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import { DISK_PAGE_SIZE_BYTES, UNREADABLE_PLACES_MAX } from '../limits.ts';

export interface SegmentFile {
  readonly path: string;
  readonly startOffset: PhysicalOffset;
  readonly sizeBytes: number;
}

/** No entry may extend past `sizeBytes`. */
export interface SegmentSource extends SegmentFile {
  /** @returns fewer bytes if the data ends early; null if the range cannot be read */
  read(position: number, sizeBytes: number): Promise<Uint8Array | null>;
}

type Readable = Pick<Disk, 'read'>;

const UNREADABLE_BYTE = 0xff;

/** Counts the places that a scan could not read, each once. */
export class UnreadablePlaces {
  readonly #pages = new Set<string>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** @throws `error` when there are too many places: the disk is broken, not rotten. */
  add(path: string, position: number, error: DiskError): void {
    const key = `${path}@${position}`;
    if (this.#pages.has(key)) return;
    this.#pages.add(key);
    // Adjacent pages count as one place, because a disk can lose more than a page at once.
    if (!this.#pages.has(`${path}@${position - DISK_PAGE_SIZE_BYTES}`)) this.#count += 1;
    if (this.#count > UNREADABLE_PLACES_MAX) throw error;
  }
}

/** Reports EIO and a short file to the walk, which describes them as damage. */
export function tolerantSource(disk: Readable, file: SegmentFile): SegmentSource {
  return {
    ...file,
    read: async (position, sizeBytes) => {
      try {
        return await disk.read(file.path, position, sizeBytes);
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        return null;
      }
    },
  };
}

export interface KnownDamage {
  /** Actual size of a file that is known to be short; 0 if it is missing. The rest reads as zeros. */
  readonly existingSizeBytes?: number | undefined;
  /** If given, a page that fails with EIO is counted here and reads as neither zeros nor an entry. */
  readonly unreadable?: UnreadablePlaces | undefined;
}

/** Returns every byte that is asked for, or throws. */
export function wholeSource(
  disk: Readable,
  file: SegmentFile,
  { existingSizeBytes = file.sizeBytes, unreadable }: KnownDamage = {},
): SegmentSource {
  const readExisting = async (position: number, sizeBytes: number): Promise<Uint8Array> => {
    try {
      return await readExactly(disk, file.path, position, sizeBytes);
    } catch (error) {
      if (!isUnreadable(error) || unreadable === undefined) throw error;
      return readByPage(disk, file.path, position, sizeBytes, unreadable);
    }
  };
  return {
    ...file,
    read: async (position, sizeBytes) => {
      const existing = Math.min(sizeBytes, existingSizeBytes - position);
      if (existing === sizeBytes) return readExisting(position, sizeBytes);
      const bytes = new Uint8Array(sizeBytes);
      if (existing > 0) bytes.set(await readExisting(position, existing));
      return bytes;
    },
  };
}

/** @throws CorruptionError if the file ends early */
export async function readExactly(
  disk: Readable,
  path: string,
  position: number,
  sizeBytes: number,
): Promise<Uint8Array> {
  const bytes = await disk.read(path, position, sizeBytes);
  if (bytes.length < sizeBytes) {
    throw new CorruptionError(`Cannot read ${path}: it ends at ${position + bytes.length}`);
  }
  return bytes;
}

async function readByPage(
  disk: Readable,
  path: string,
  position: number,
  sizeBytes: number,
  unreadable: UnreadablePlaces,
): Promise<Uint8Array> {
  const whole = new Uint8Array(sizeBytes);
  for (let at = 0; at < sizeBytes;) {
    // Reads end on page boundaries, so that a bad page is always counted under the same key.
    const inPage = (position + at) % DISK_PAGE_SIZE_BYTES;
    const pieceSizeBytes = Math.min(DISK_PAGE_SIZE_BYTES - inPage, sizeBytes - at);
    try {
      whole.set(await readExactly(disk, path, position + at, pieceSizeBytes), at);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      unreadable.add(path, position + at - inPage, error);
      whole.fill(UNREADABLE_BYTE, at, at + pieceSizeBytes);
    }
    at += pieceSizeBytes;
  }
  return whole;
}

function isUnreadable(error: unknown): error is DiskError {
  return error instanceof DiskError && error.code === 'EIO';
}
