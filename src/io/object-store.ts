/** Named objects that are written whole, as in S3. Names use `/`. io/node/ has S3; a directory needs only a `Disk`. */
import { type Disk, DiskError } from './disk.ts';

/** The store failed or refused. The message names the place and the cause. */
export class StoreError extends Error {
  override readonly name = 'StoreError';
}

export interface ByteRange {
  readonly position: number;
  readonly sizeBytes: number;
}

/** All methods reject with {@link StoreError}. */
export interface ObjectStore {
  /** Replaces an object of that name. */
  put(name: string, bytes: Uint8Array): Promise<void>;
  /** @returns null if there is no such object; fewer bytes than the range if the object ends earlier */
  get(name: string, range?: ByteRange): Promise<Uint8Array | null>;
  /** The objects and folders directly in a folder, sorted. The empty name is the top. */
  list(folder: string): Promise<readonly string[]>;
  /** A missing object is not an error. */
  remove(name: string): Promise<void>;
  /** Removes a folder whose objects have been removed. */
  removeFolder(folder: string): Promise<void>;
  /** Deletes the former versions that a store keeps of the objects in a folder. @returns for each that may remain, why */
  eraseVersions(folder: string): Promise<readonly string[]>;
  /** The objects that must be thawed before they can be read, page by page, with their whole keys in the bucket. */
  coldKeys(): AsyncIterable<readonly string[]>;
}

/** The maximum size of an object. A larger one is refused without being read. */
export const OBJECT_SIZE_BYTES_MAX = 64 * 1024 * 1024;
/** What `Disk.writeFile` leaves when it is interrupted, and what a file system has of its own. */
const NO_OBJECT = /\.new$|^lost\+found$/;

export function directoryStore(disk: Disk, directory: string): ObjectStore {
  const pathOf = (name: string) => (name === '' ? directory : `${directory}/${name}`);
  /** @param ofOtherKind the result for a file in place of a folder, or the reverse */
  const attempt = <T>(work: Promise<T>, ofOtherKind?: T): Promise<T> =>
    work.catch((error: unknown) => {
      if (!(error instanceof DiskError)) throw error;
      if (ofOtherKind !== undefined && ['EISDIR', 'ENOTDIR'].includes(error.code))
        return ofOtherKind;
      const isFull = error.code === 'ENOSPC' || error.code === 'EDQUOT';
      throw new StoreError(`${error.message}${isFull ? ' (the disk is full)' : ''}`, {
        cause: error,
      });
    });
  const get = async (path: string, range?: ByteRange) => {
    const sizeBytes = await disk.sizeOf(path);
    if (sizeBytes === null) return null;
    if (range !== undefined) return disk.read(path, range.position, range.sizeBytes);
    if (sizeBytes > OBJECT_SIZE_BYTES_MAX)
      throw new StoreError(`${path} is too large for an object`);
    // Reading an object back must prove that the device has it.
    return (await disk.readPastCache(path, 0, sizeBytes)).bytes;
  };
  const put = async (path: string, bytes: Uint8Array) => {
    await disk.makeDirectory(path.slice(0, path.lastIndexOf('/')));
    await disk.writeFile(path, bytes);
  };
  return {
    put: (name, bytes) => attempt(put(pathOf(name), bytes)),
    get: (name, range) => attempt(get(pathOf(name), range), null),
    list: async (folder) =>
      (await attempt(disk.list(pathOf(folder)), [])).filter((name) => !NO_OBJECT.test(name)),
    remove: (name) => attempt(disk.remove(pathOf(name))),
    removeFolder: (folder) => attempt(disk.removeDirectory(pathOf(folder))),
    eraseVersions: async () => [],
    async *coldKeys() {},
  };
}
