/**
 * The real disk. Reads and preparation run on Node's thread pool, and log writes on a thread of their own
 * (disk-log-writer.ts), so neither waits for the other.
 *
 * A new file is written as `<path>.new` and renamed once its content is durable; then the directory is synced (H8). So
 * a visible file is always complete.
 */
import {
  constants,
  type FileHandle,
  lchown,
  mkdir,
  open,
  readdir,
  rename,
  rm,
  stat,
} from 'node:fs/promises';
import { dirname } from 'node:path';
import { assert } from '../../../base/assert.ts';
import { unclearedBytes } from '../../../base/bytes.ts';
import { MIB } from '../../../base/sizes.ts';
import {
  type DeviceRead,
  type DirectoryLock,
  type Disk,
  DiskError,
  type DiskRoom,
  type LogWriter,
  type LogWriterEvents,
  type PreallocateOptions,
  type RemoveOptions,
} from '../../disk.ts';
import { attempting, codeOf } from '../disk-errors.ts';
import { lockDirectory } from '../lock/disk-lock.ts';
import type { LockGuard } from '../lock/disk-lock-guard.ts';
import { alignedMemory, O_DIRECT } from './aligned-memory.ts';
import type { BlockReserver } from './block-reserver.ts';
import { DirectReader } from './direct-reader.ts';
import { type LogWriterOptions, NodeLogWriter } from './disk-log-writer.ts';
import { roomOf } from './disk-room.ts';
import { removeInSteps } from './remove-in-steps.ts';

/** Stored files hold messages or secrets, so only their owner may read them. Existing files keep their mode. */
const OWNER_FILE_MODE = 0o600;
const OWNER_DIRECTORY_MODE = 0o700;

/** Files kept open for reading. The least recently used one is closed first. */
const READ_HANDLES_MAX = 64;
/** One write of zeros. It delays a sync of the log by a few milliseconds at most. */
const PREALLOCATE_STEP_SIZE_BYTES = MIB;
/** Growing a file costs a journal commit per sync, so not every step is synced. */
const PREALLOCATE_STEPS_PER_SYNC = 8;

export interface NodeDiskOptions
  extends Partial<Pick<LogWriterOptions, 'watch' | 'cachesAllWrites'>> {
  /** Without a reserver, a prepared file is always filled with zeros. */
  readonly reserver?: BlockReserver;
  /**
   * Saves opening a file for each read. The caller must then call `close`: Node 26 ends a process that leaves an open
   * file to the garbage collector.
   */
  readonly keepsFilesOpen?: boolean;
  /** Files and directories that root creates get the owner of their parent, who could not read them otherwise. */
  readonly inheritsOwner?: boolean;
}

export class NodeDisk implements Disk {
  /** Open files in order of last use, oldest first. */
  readonly #readHandles = new Map<string, Promise<FileHandle>>();
  readonly #direct = new DirectReader();
  readonly #watch: SharedArrayBuffer | null;
  readonly #cachesAllWrites: boolean;
  readonly #keepsFilesOpen: boolean;
  readonly #inheritsOwner: boolean;
  readonly #reserver: BlockReserver | undefined;
  /** Made when first needed, and never written. */
  #zeros: Uint8Array | null = null;
  #watched: NodeLogWriter | null = null;
  /** One guard for each directory that is locked through this disk. */
  readonly #guards = new Set<LockGuard>();

  constructor(options: NodeDiskOptions = {}) {
    this.#reserver = options.reserver;
    this.#watch = options.watch ?? null;
    this.#cachesAllWrites = options.cachesAllWrites ?? false;
    this.#keepsFilesOpen = options.keepsFilesOpen ?? false;
    this.#inheritsOwner = options.inheritsOwner === true && process.geteuid?.() === 0;
  }

  async list(directory: string): Promise<readonly string[]> {
    try {
      return (await readdir(directory)).sort();
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return [];
      throw new DiskError('list', directory, codeOf(error), { cause: error });
    }
  }

  async sizeOf(path: string): Promise<number | null> {
    try {
      return (await stat(path)).size;
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return null;
      throw new DiskError('look at', path, codeOf(error), { cause: error });
    }
  }

  async makeDirectory(path: string): Promise<void> {
    const first = await attempting('make', path, () =>
      mkdir(path, { recursive: true, mode: OWNER_DIRECTORY_MODE }),
    );
    if (first === undefined) return;
    // Each new directory is an entry in its parent, which must be synced too.
    for (let level = path; ; level = dirname(level)) {
      if (this.#inheritsOwner)
        await attempting('make', level, async () => {
          const { gid, uid } = await stat(dirname(first));
          await lchown(level, uid, gid);
        });
      await syncDirectory(dirname(level));
      if (level === first || dirname(level) === level) return;
    }
  }

  async read(path: string, position: number, sizeBytes: number): Promise<Uint8Array> {
    const bytes = unclearedBytes(sizeBytes);
    return attempting('read', path, async () => {
      if (this.#keepsFilesOpen) return readAll(await this.#readHandle(path), bytes, position);
      await using handle = await open(path, 'r');
      return await readAll(handle, bytes, position);
    });
  }

  async readPastCache(
    path: string,
    position: number,
    sizeBytes: number,
    reused?: Uint8Array,
  ): Promise<DeviceRead> {
    const fits = reused !== undefined && reused.length >= sizeBytes;
    const target = fits ? reused.subarray(0, sizeBytes) : unclearedBytes(sizeBytes);
    const bytes = await attempting('read', path, () => this.#direct.read(path, position, target));
    if (bytes !== null) return { bytes, isFromDevice: true };
    return { bytes: await this.read(path, position, sizeBytes), isFromDevice: false };
  }

  async writeFile(path: string, bytes: Uint8Array): Promise<void> {
    await attempting('write', path, async () => {
      await using handle = await (this.#inheritsOwner ? openInherited : openNew)(newNameOf(path));
      await writeAll(handle, bytes, 0);
      await handle.datasync();
    });
    await this.#rename(newNameOf(path), path);
  }

  async writeAt(path: string, position: number, bytes: Uint8Array): Promise<void> {
    await this.#forgetReadHandle(path);
    await attempting('write', path, async () => {
      await using handle = await open(
        path,
        constants.O_WRONLY | constants.O_CREAT,
        OWNER_FILE_MODE,
      );
      await writeAll(handle, bytes, position);
    });
  }

  async publish(from: string, to: string): Promise<void> {
    await attempting('sync', from, async () => {
      await using handle = await open(from, 'r+');
      await handle.datasync();
    });
    await this.#rename(from, to);
  }

  async preallocate(
    path: string,
    sizeBytes: number,
    signal: AbortSignal,
    { keepFreeBytes = 0, mayReserve = false, beforeStep }: PreallocateOptions = {},
  ): Promise<void> {
    // An unfinished file of an earlier process takes up space.
    await attempting('remove', newNameOf(path), () => rm(newNameOf(path), { force: true }));
    const { freeBytes } = await this.room(dirname(path));
    if (freeBytes < sizeBytes + keepFreeBytes) throw new DiskError('prepare', path, 'ENOSPC');
    this.#zeros ??= alignedMemory(PREALLOCATE_STEP_SIZE_BYTES);
    const flags = this.#cachesAllWrites ? 0 : (O_DIRECT ?? 0);
    const filling = { path: newNameOf(path), sizeBytes, signal, beforeStep, zeros: this.#zeros };
    try {
      const isWanted = await attempting('prepare', path, async () => {
        const reserver = mayReserve && !signal.aborted ? this.#reserver : undefined;
        return (reserver && (await reserve(filling, reserver))) || writeZeros(filling, flags);
      });
      if (!isWanted) throw new DiskError('prepare', path, 'ABORTED');
    } catch (error) {
      // Frees the partial file's space, which other writes may be waiting for.
      await this.remove(newNameOf(path));
      throw error;
    }
    return this.#rename(newNameOf(path), path);
  }

  async room(directory: string): Promise<DiskRoom> {
    return attempting('look at', directory, () => roomOf(directory));
  }

  syncDirectory(directory: string): Promise<void> {
    return syncDirectory(directory);
  }

  async remove(path: string, { freesInSteps = false }: RemoveOptions = {}): Promise<void> {
    if (freesInSteps) return removeInSteps(path, () => this.remove(path));
    await this.#forgetReadHandle(path);
    await attempting('remove', path, () => rm(path, { force: true }));
    await syncDirectory(dirname(path));
  }

  async removeDirectory(path: string): Promise<void> {
    for (const open of [...this.#readHandles.keys()]) {
      if (open.startsWith(`${path}/`)) await this.#forgetReadHandle(open);
    }
    await attempting('remove', path, () => rm(path, { force: true, recursive: true }));
    await syncDirectory(dirname(path));
  }

  async lock(directory: string): Promise<DirectoryLock> {
    const lock = await lockDirectory(directory);
    this.#guards.add(lock.guard);
    return {
      release: () => {
        this.#guards.delete(lock.guard);
        return lock.release();
      },
    };
  }

  openLogWriter(events: LogWriterEvents): LogWriter {
    const options = { guards: [...this.#guards], cachesAllWrites: this.#cachesAllWrites };
    // Two writers that share a counter would hide each other's stalls.
    if (this.#watched?.isOver === false)
      return new NodeLogWriter(events, { ...options, watch: null });
    this.#watched = new NodeLogWriter(events, { ...options, watch: this.#watch });
    return this.#watched;
  }

  /** Closes what `keepsFilesOpen` has kept. The disk stays usable. */
  async close(): Promise<void> {
    const paths = [...this.#readHandles.keys()];
    await Promise.all(paths.map((path) => this.#forgetReadHandle(path)));
  }

  async #rename(from: string, to: string): Promise<void> {
    await this.#forgetReadHandle(from);
    await this.#forgetReadHandle(to);
    await attempting('rename', to, () => rename(from, to));
    await syncDirectory(dirname(to));
  }

  #readHandle(path: string): Promise<FileHandle> {
    const known = this.#readHandles.get(path);
    const handle = known ?? open(path, 'r');
    this.#readHandles.delete(path);
    this.#readHandles.set(path, handle);
    if (known === undefined) {
      // A file that could not be opened is not remembered: it may be there next time.
      handle.catch(() => {
        // A later read may have opened the file meanwhile.
        if (this.#readHandles.get(path) === handle) this.#readHandles.delete(path);
      });
      const [oldest] = this.#readHandles.keys();
      assert(oldest !== undefined, 'at least the new handle is there');
      // Closing waits for reads in progress. An error in closing a read-only file is harmless.
      if (this.#readHandles.size > READ_HANDLES_MAX) void this.#forgetReadHandle(oldest);
    }
    return handle;
  }

  async #forgetReadHandle(path: string): Promise<void> {
    const opening = this.#readHandles.get(path);
    if (opening === undefined) return;
    this.#readHandles.delete(path);
    try {
      const handle = await opening;
      await handle.close();
    } catch (error) {
      // The reader already got the error from opening, and a failed close of a read-only file loses nothing. Any other
      // error is a bug.
      if (codeOf(error) === 'UNKNOWN') throw error;
    }
  }
}

function newNameOf(path: string): string {
  return `${path}.new`;
}

async function openNew(path: string): Promise<FileHandle> {
  return open(path, 'w', OWNER_FILE_MODE);
}

/** Opens no existing file: through a link, the owner of the directory could have root give away any file. */
async function openInherited(path: string): Promise<FileHandle> {
  const { gid, uid } = await stat(dirname(path));
  await rm(path, { force: true });
  const handle = await open(path, 'wx', OWNER_FILE_MODE);
  try {
    await handle.chown(uid, gid);
    return handle;
  } catch (error) {
    await handle.close();
    throw error;
  }
}

interface Filling {
  readonly path: string;
  readonly sizeBytes: number;
  readonly signal: AbortSignal;
  readonly beforeStep: PreallocateOptions['beforeStep'];
  /** Aligned zeros for one step. */
  readonly zeros: Uint8Array;
}

/** @returns false when the system cannot reserve blocks */
async function reserve({ path, sizeBytes }: Filling, reserver: BlockReserver): Promise<boolean> {
  await using handle = await openNew(path);
  if (!(await reserver.reserve(handle.fd, sizeBytes))) return false;
  await handle.sync();
  return true;
}

/**
 * Falls back to the page cache if the file system refuses O_DIRECT, or if the size is not whole blocks.
 *
 * @returns false if it was aborted
 */
async function writeZeros(filling: Filling, flags: number): Promise<boolean> {
  try {
    return await fillWithZeros(filling, flags);
  } catch (error) {
    if (codeOf(error) !== 'EINVAL') throw error;
    return fillWithZeros(filling, 0);
  }
}

async function fillWithZeros(
  { path, sizeBytes, signal, beforeStep, zeros }: Filling,
  flags: number,
): Promise<boolean> {
  const { O_CREAT, O_TRUNC, O_WRONLY } = constants;
  await using handle = await open(path, O_CREAT | O_TRUNC | O_WRONLY | flags, OWNER_FILE_MODE);
  let stepCount = 0;
  for (let position = 0; position < sizeBytes; position += zeros.length) {
    if (!signal.aborted) await beforeStep?.(position);
    if (signal.aborted) return false;
    const stepSizeBytes = Math.min(zeros.length, sizeBytes - position);
    await writeAll(handle, zeros.subarray(0, stepSizeBytes), position);
    stepCount += 1;
    if (stepCount % PREALLOCATE_STEPS_PER_SYNC === 0) await handle.datasync();
  }
  await handle.datasync();
  return true;
}

/** @returns the filled part, which is shorter only at the end of the file */
async function readAll(
  handle: FileHandle,
  bytes: Uint8Array,
  position: number,
): Promise<Uint8Array> {
  let at = 0;
  while (at < bytes.length) {
    const { bytesRead } = await handle.read(bytes, at, bytes.length - at, position + at);
    if (bytesRead === 0) break;
    at += bytesRead;
  }
  return bytes.subarray(0, at);
}

async function writeAll(handle: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  let at = 0;
  while (at < bytes.length) {
    const { bytesWritten } = await handle.write(bytes, at, bytes.length - at, position + at);
    at += bytesWritten;
  }
}

async function syncDirectory(directory: string): Promise<void> {
  await attempting('sync', directory, async () => {
    await using handle = await open(directory, 'r');
    await handle.sync();
  });
}
