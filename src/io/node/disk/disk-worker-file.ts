/** A file that the disk thread writes, and the count of that thread's system calls for the watchdog. */
import { closeSync, constants, fdatasyncSync, fstatSync, openSync, writeSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { codeOf } from '../disk-errors.ts';
import { DISK_CALLS, WATCH_WORDS } from '../process/stall-detector.ts';
import { O_DIRECT } from './aligned-memory.ts';
import type { AppendTarget } from './block-appender.ts';
import type { SharedMemory } from './disk-shared.ts';

export class FailedCall extends Error {
  override readonly name = 'FailedCall';
  readonly operation: string;
  readonly path: string;
  constructor(operation: string, path: string, cause: unknown) {
    super(`${operation} failed`, { cause });
    this.operation = operation;
    this.path = path;
  }
}

const { watch } = workerData as SharedMemory;
const watched = new Int32Array(watch ?? new SharedArrayBuffer(WATCH_WORDS * 4));

/** A call that hangs shows as a count that stays odd. @throws FailedCall */
export function attempt<T>(operation: string, path: string, call: () => T): T {
  Atomics.add(watched, DISK_CALLS, 1);
  try {
    return call();
  } catch (error) {
    throw new FailedCall(operation, path, error);
  } finally {
    Atomics.add(watched, DISK_CALLS, 1);
  }
}

/** Opening, writing and syncing throw {@link FailedCall}. */
export class OpenFile implements AppendTarget {
  readonly sizeBytes: number;
  readonly #path: string;
  readonly #fd: number;
  /** The same file with O_DIRECT; null: the file system refuses it. */
  #directFd: number | null | 'unopened' = 'unopened';

  constructor(path: string) {
    this.#path = path;
    this.#fd = this.#open(0);
    this.sizeBytes = attempt('look at', path, () => fstatSync(this.#fd).size);
  }

  write(position: number, bytes: Uint8Array): void {
    this.#writeAll(this.#fd, position, bytes);
  }

  /** The device may hold the blocks in its own cache, so the file still needs its sync. */
  writeUncached(position: number, blocks: Uint8Array): void {
    try {
      if (this.#directFd === 'unopened') this.#directFd = O_DIRECT && this.#open(O_DIRECT);
      this.#writeAll(this.#directFd ?? this.#fd, position, blocks);
    } catch (error) {
      if (!(error instanceof FailedCall && codeOf(error.cause) === 'EINVAL')) throw error;
      this.#closeDirect();
      this.write(position, blocks);
    }
  }

  sync(): void {
    attempt('sync', this.#path, () => fdatasyncSync(this.#fd));
  }

  close(): void {
    this.#closeDirect();
    closeSync(this.#fd);
  }

  #open(flags: number): number {
    return attempt('open', this.#path, () => openSync(this.#path, constants.O_WRONLY | flags));
  }

  #closeDirect(): void {
    if (typeof this.#directFd === 'number') closeSync(this.#directFd);
    this.#directFd = null;
  }

  /** Retries short writes until everything is written or an error occurs. */
  #writeAll(fd: number, position: number, bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      at += attempt('write', this.#path, () =>
        writeSync(fd, bytes, at, bytes.length - at, position + at),
      );
    }
  }
}
