/**
 * Space on a file system, in bytes. Linux counts blocks in units of `f_frsize`. Older versions of Node report only
 * `f_bsize`, the preferred transfer size. On FUSE and virtiofs that may be 32 times larger, and a full disk would look
 * empty.
 */
import { execFile } from 'node:child_process';
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { promisify } from 'node:util';
import { KIB } from '../../../base/sizes.ts';
import type { DiskRoom } from '../../disk.ts';

/**
 * From linux/magic.h. virtiofs reports the type of FUSE, and an overlay reports the sizes of its underlying file
 * system.
 */
const TYPES_WITH_TWO_SIZES = [0x65735546, 0x794c7630];
/** ext2 to ext4, XFS, Btrfs and tmpfs have one block size, so no process is started to ask for it. */
const TYPES_WITH_ONE_SIZE = [0xef53, 0x58465342, 0x9123683e, 0x01021994];
/** Used when the unit is unknown. It underestimates the space rather than overestimating it. */
const UNIT_SIZE_BYTES_MIN = 4 * KIB;
const ASK_MS_MAX = 5_000;

type Sizes = Pick<StatsFs, 'type' | 'bsize' | 'blocks' | 'bavail'> & {
  /** Node reports this since version 24. */
  readonly frsize?: number;
};

/** Replaced in tests. */
export interface FileSystemSource {
  statfs(directory: string): Promise<Sizes>;
  /** Rejects where the system has no such program. */
  askUnitBytes(directory: string): Promise<number>;
}

const run = promisify(execFile);

const SYSTEM: FileSystemSource = {
  statfs: (directory) => statfs(directory),
  askUnitBytes: async (directory) => {
    const args = ['-f', '-c', '%S', directory];
    const { stdout } = await run('stat', args, { timeout: ASK_MS_MAX });
    return Number(stdout);
  },
};

export class RoomReader {
  readonly #source: FileSystemSource;
  /** Units by directory and mount. They are cached, because finding one starts a process and space is read twice a second. */
  readonly #units = new Map<string, Promise<number>>();

  constructor(source = SYSTEM) {
    this.#source = source;
  }

  async read(directory: string): Promise<DiskRoom> {
    const sizes = await this.#source.statfs(directory);
    const unitBytes = sizes.frsize ?? (await this.#unitBytes(directory, sizes));
    return { totalBytes: unitBytes * sizes.blocks, freeBytes: unitBytes * sizes.bavail };
  }

  #unitBytes(directory: string, sizes: Sizes): Promise<number> {
    const key = `${sizes.type} ${sizes.bsize} ${directory}`;
    const unitBytes = this.#units.get(key) ?? this.#ask(directory, sizes);
    this.#units.set(key, unitBytes);
    return unitBytes;
  }

  async #ask(directory: string, { type, bsize }: Sizes): Promise<number> {
    if (TYPES_WITH_ONE_SIZE.includes(type)) return bsize;
    const careful = TYPES_WITH_TWO_SIZES.includes(type)
      ? Math.min(bsize, UNIT_SIZE_BYTES_MIN)
      : bsize;
    try {
      const unitBytes = await this.#source.askUnitBytes(directory);
      return unitBytes > 0 ? unitBytes : careful;
    } catch (error) {
      // The program is missing, or this is not Linux; on other systems both sizes are equal.
      if (!(error instanceof Error && 'code' in error)) throw error;
      return careful;
    }
  }
}
