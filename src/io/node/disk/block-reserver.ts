/** Gives a file its blocks without writing them: `fallocate`. They read as zeros (ADR-19). */
import { constants } from 'node:os';
import { loadLibc } from '../libc.ts';

/** These errors mean that the disk is full or broken. After any other error the caller writes zeros instead. */
const DISK_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EIO']);

/** Resolves to null, or to the name of the error. */
export type Fallocate = (fd: number, sizeBytes: number) => Promise<string | null>;

export class BlockReserver {
  readonly #onUnavailable: (why: string) => void;
  readonly #load: () => Fallocate;
  #fallocate: Fallocate | 'unloaded' | 'unavailable' = 'unloaded';

  /** @param onUnavailable runs once; nothing is reserved from then on */
  constructor(onUnavailable: (why: string) => void, load = loadFallocate) {
    this.#onUnavailable = onUnavailable;
    this.#load = load;
  }

  /**
   * @returns false: the caller must write zeros
   * @throws an error with the `code` of the system, if the disk is full or fails
   */
  async reserve(fd: number, sizeBytes: number): Promise<boolean> {
    const fallocate = this.#loaded();
    if (fallocate === null) return false;
    const code = await fallocate(fd, sizeBytes);
    if (code === null) return true;
    const why = `fallocate failed with ${code}`;
    if (DISK_CODES.has(code)) throw Object.assign(new Error(why), { code });
    if (code !== 'EINTR') this.#giveUp(why);
    return false;
  }

  #loaded(): Fallocate | null {
    try {
      if (this.#fallocate === 'unloaded') this.#fallocate = this.#load();
    } catch (error) {
      // A missing package or function throws a plain Error.
      if (!(error instanceof Error)) throw error;
      this.#giveUp(error.message);
    }
    return typeof this.#fallocate === 'function' ? this.#fallocate : null;
  }

  #giveUp(why: string): void {
    this.#fallocate = 'unavailable';
    this.#onUnavailable(why);
  }
}

function loadFallocate(): Fallocate {
  // On a 32-bit processor, the size of `off_t` depends on how the C library was built.
  if (!process.arch.endsWith('64')) throw new Error('This needs a 64-bit processor');
  const libc = loadLibc();
  // Not `posix_fallocate`, which glibc imitates with one write per block.
  const call = libc.func('int fallocate(int fd, int mode, int64_t offset, int64_t size)');
  return (fd, sizeBytes) =>
    new Promise((resolve, reject) => {
      call.async(fd, 0, 0, sizeBytes, (error, result) => {
        if (error !== null) reject(error);
        else resolve(result === 0 ? null : nameOf(libc.errno()));
      });
    });
}

/** `getSystemErrorName` does not know EDQUOT. */
function nameOf(errno: number): string {
  return Object.entries(constants.errno).find(([, each]) => each === errno)?.[0] ?? `${errno}`;
}
