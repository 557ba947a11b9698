/**
 * The store's interface to the disk, in two parts that never wait for each other.
 *
 * `Disk`: ordinary asynchronous file operations, for start-up, reads and preparing segments.
 * `LogWriter`: one first-in first-out queue of positional writes; each batch is durable before it is reported. While a
 * store is open, its log and superblock change only through it, so writes become durable in the order of `submit`.
 *
 * Paths use `/`. io/node/ implements this on the kernel, and test/memory/ simulates it with unsynced writes and faults.
 */
import { MIB } from '../base/sizes.ts';

/**
 * A file operation failed for a reason outside this process. `code` is the name the system gives
 * it (`EIO`, `ENOSPC`, `ENOENT`), or `UNKNOWN`.
 */
export class DiskError extends Error {
  override readonly name = 'DiskError';
  readonly operation: string;
  readonly path: string;
  readonly code: string;
  constructor(operation: string, path: string, code: string, options?: ErrorOptions) {
    super(`Cannot ${operation} ${path}: ${code}`, options);
    this.operation = operation;
    this.path = path;
    this.code = code;
  }
}

/** The code of an operation that timed out (H11). */
export const STALLED = 'STALLED';

/** The disk is full or the user's quota is exhausted. The disk is healthy, and waiting may help. */
export function isOutOfSpace(error: unknown): error is DiskError {
  return error instanceof DiskError && (error.code === 'ENOSPC' || error.code === 'EDQUOT');
}

/** Space on the file system that holds a directory. */
export interface DiskRoom {
  readonly totalBytes: number;
  /** Bytes available to this process. */
  readonly freeBytes: number;
}

/** The result of a read that bypasses the page cache. */
export interface DeviceRead {
  /** The same bytes that `Disk.read` would return. */
  readonly bytes: Uint8Array;
  /** false: the platform has no direct reads, so the bytes may come from the page cache. */
  readonly isFromDevice: boolean;
}

export interface PreallocateOptions {
  /** If less than this would stay free, the call fails with `ENOSPC` before it allocates anything. Default 0. */
  readonly keepFreeBytes?: number;
  /** The disk may allocate the blocks without writing them (ADR-19). */
  readonly mayReserve?: boolean;
  /** A disk that writes the zeros in steps waits for this before each one. It must not reject. */
  readonly beforeStep?: (filledBytes: number) => Promise<void>;
}

export interface RemoveOptions {
  /** Frees a large file in steps, so that syncs need not wait for all of it. A reader that has the file open sees it shrink. */
  readonly freesInSteps?: boolean;
}

/** All methods reject with {@link DiskError}. */
export interface Disk {
  /** Names in a directory, sorted; empty when there is no such directory. */
  list(directory: string): Promise<readonly string[]>;
  /** null when there is no such file. */
  sizeOf(path: string): Promise<number | null>;
  /** Creates the directory and its parents. They are durable when the promise resolves. */
  makeDirectory(path: string): Promise<void>;
  /** The caller owns the bytes. The result is shorter than asked only at the end of the file. */
  read(path: string, position: number, sizeBytes: number): Promise<Uint8Array>;
  /**
   * Like `read`, but bypasses the page cache where the platform allows it. It is slower, and meant for checking the
   * device.
   *
   * @param reused a buffer of the caller; the result may be a view of it
   */
  readPastCache(
    path: string,
    position: number,
    sizeBytes: number,
    reused?: Uint8Array,
  ): Promise<DeviceRead>;
  /** Writes a whole file atomically. Content and name are durable when it resolves. */
  writeFile(path: string, bytes: Uint8Array): Promise<void>;
  /**
   * Creates a file of zeros with every block allocated. Content and name are durable when it resolves; until then
   * `path` does not exist. Once `signal` is aborted it fails with the code `ABORTED`. Any failure frees the allocated
   * space.
   */
  preallocate(
    path: string,
    sizeBytes: number,
    signal: AbortSignal,
    options?: PreallocateOptions,
  ): Promise<void>;
  /** Writes part of a file, creating it if needed. Nothing is durable before `publish`. */
  writeAt(path: string, position: number, bytes: Uint8Array): Promise<void>;
  /** Syncs a file, then renames it durably within its directory, replacing any file of that name. */
  publish(from: string, to: string): Promise<void>;
  /** Room on the file system of an existing directory. */
  room(directory: string): Promise<DiskRoom>;
  /** Makes the directory's entries durable, including those that an earlier process created (H8). */
  syncDirectory(directory: string): Promise<void>;
  /** The removal is durable when the promise resolves. A missing file is not an error. */
  remove(path: string, options?: RemoveOptions): Promise<void>;
  /** Removes the directory's files one by one, so a crash may leave some. The removal is durable when the promise resolves. */
  removeDirectory(path: string): Promise<void>;
  /**
   * Locks the directory against other processes until it is released or this process ends.
   * @throws FatalError `directoryLocked` when another process holds it
   */
  lock(directory: string): Promise<DirectoryLock>;
  openLogWriter(events: LogWriterEvents): LogWriter;
}

export interface DirectoryLock {
  /** Idempotent. */
  release(): Promise<void>;
}

export interface LogWriterEvents {
  /** Called at most once. No batch completes afterwards, because the page cache may differ from the disk (H2). */
  readonly onFail: (error: DiskError) => void;
  /** Called after each fdatasync of a group of batches, before their `onDone`. */
  readonly onSync: (durationMs: number) => void;
}

/** A file that one `LogWriter` has opened. */
export interface WriterFile {
  readonly path: string;
  readonly id: number;
}

export type DiskWrite =
  | { readonly file: WriterFile; readonly position: number; readonly bytes: Uint8Array }
  | { readonly file: WriterFile; readonly position: number; readonly zeroSizeBytes: number };

export interface WriteBatch {
  readonly writes: readonly DiskWrite[];
  /**
   * Set when only zeros follow each write to the end of its file, so that it may be padded with zeros. `uncached`: the bytes bypass
   * the page cache where the file system allows it.
   */
  readonly append?: 'cached' | 'uncached';
  /**
   * `group`: one fdatasync per file may cover this batch and its neighbours.
   * `alone`: everything before it is durable before its first byte is written, and it is durable
   * before anything after it is written.
   */
  readonly sync: 'group' | 'alone';
  /**
   * Written after the sync and made durable later, so it may be lost but never precedes its batch. Among batches that
   * share a sync, only the last note is written.
   */
  readonly note: DiskWrite | null;
  readonly onDone: () => void;
}

/** Payload bytes of one batch; larger writes are several batches. */
export const BATCH_SIZE_BYTES_MAX = 4 * MIB;
/** Writes of one batch. */
export const BATCH_WRITES_MAX = 1024;
/** Most bytes that are written but not yet synced: the batches that share one sync. */
export const UNSYNCED_SIZE_BYTES_MAX = 8 * MIB;

/** Batches are performed and completed in the order of `submit`. */
export interface LogWriter {
  /** Opens an existing file for writing. A failure surfaces through `onFail`. */
  open(path: string): WriterFile;
  /** Closes the file after all batches submitted for it. */
  closeFile(file: WriterFile): void;
  /** The bytes must not change until `onDone`. */
  submit(batch: WriteBatch): void;
  /** Completes what was submitted (unless it has failed), then frees everything. Idempotent. */
  close(): Promise<void>;
}
