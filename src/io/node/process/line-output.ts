/**
 * Non-blocking standard output or standard error for a server. A pipe may be unread, a terminal paused by Ctrl-S, or a
 * log file's disk full, and none of that may stop the service. Lines that cannot be written are buffered. When the
 * buffer is full, lines are dropped and counted until it has drained.
 */
import { constants, fstatSync, openSync, writeSync } from 'node:fs';
import { MIB } from '../../../base/sizes.ts';

export const STDOUT = 1;
export const STDERR = 2;

export const WAITING_SIZE_BYTES_MAX = MIB;
const RETRY_MS = 100;
/** How long an exit waits for the reader. */
const END_MS_MAX = 1_000;
const END_PAUSE_MS = 5;

export interface LineOutputOptions {
  /** Called once the buffer has drained, with the number of lines dropped. */
  readonly onGap?: (lineCount: number) => void;
}

export class LineOutput {
  readonly #fd: number;
  readonly #onGap: (lineCount: number) => void;
  /** Buffered lines. The first may be partly written. */
  readonly #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #droppedCount = 0;
  /** Dropped lines not yet reported to `onGap`. */
  #gapLineCount = 0;
  #retry: NodeJS.Timeout | null = null;

  constructor(fd: number, { onGap = () => undefined }: LineOutputOptions = {}) {
    this.#fd = withoutWaiting(fd);
    this.#onGap = onGap;
  }

  /** Lines dropped since the process started. */
  get droppedCount(): number {
    return this.#droppedCount;
  }

  /** @param line with its newline */
  write(line: string): void {
    const bytes = Buffer.from(line);
    const isFull = this.#waitingBytes + bytes.length > WAITING_SIZE_BYTES_MAX;
    if (isFull || this.#gapLineCount > 0) {
      this.#droppedCount++;
      this.#gapLineCount++;
      return;
    }
    this.#append(bytes);
    if (this.#retry === null) this.#writeOrRetry();
  }

  /** Called at exit. Blocks until everything is written or {@link END_MS_MAX} has passed, then drops the rest. */
  end(lastLine = ''): void {
    this.#append(Buffer.from(lastLine));
    const endAtMs = performance.now() + END_MS_MAX;
    const pause = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    while (!this.#writeWaiting() && performance.now() < endAtMs) {
      Atomics.wait(pause, 0, 0, END_PAUSE_MS);
    }
    this.#waiting.length = 0;
    this.#waitingBytes = 0;
  }

  #append(bytes: Uint8Array): void {
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
  }

  #writeOrRetry(): void {
    this.#retry = null;
    if (!this.#writeWaiting()) {
      this.#retry = setTimeout(() => this.#writeOrRetry(), RETRY_MS).unref();
      return;
    }
    const lineCount = this.#gapLineCount;
    this.#gapLineCount = 0;
    if (lineCount > 0) this.#onGap(lineCount);
  }

  /** @returns whether the buffer is empty */
  #writeWaiting(): boolean {
    for (let bytes = this.#waiting[0]; bytes !== undefined; bytes = this.#waiting[0]) {
      const writtenBytes = writeNow(this.#fd, bytes);
      this.#waitingBytes -= writtenBytes;
      if (writtenBytes === bytes.length) this.#waiting.shift();
      else this.#waiting[0] = bytes.subarray(writtenBytes);
      if (writtenBytes < bytes.length) return false;
    }
    return true;
  }
}

/**
 * Reopens the file in non-blocking mode. Processes that share an open file also share its flags, so another process
 * could make it blocking again, or get errors that it does not expect.
 */
export function withoutWaiting(fd: number): number {
  // A regular file has no reader to wait for, and reopening it would write from its beginning.
  if (fstatSync(fd).isFile()) return fd;
  const { O_WRONLY, O_NONBLOCK, O_NOCTTY } = constants;
  try {
    return openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch (error) {
    if (!isSystemError(error)) throw error;
    // A socket, another user's pipe, or not Linux. Creating Node's own stream makes pipes and sockets non-blocking.
    void (fd === STDOUT ? process.stdout : process.stderr);
    return fd;
  }
}

function writeNow(fd: number, bytes: Uint8Array): number {
  try {
    return writeSync(fd, bytes);
  } catch (error) {
    // The output is full, closed or broken. That may be temporary, and the service does not depend on it.
    if (!isSystemError(error)) throw error;
    return 0;
  }
}

function isSystemError(error: unknown): boolean {
  return error instanceof Error && 'syscall' in error;
}
