/** Gives a file its blocks without writing them: `fallocate`. They read as zeros (ADR-19). */
import { systemCall } from '../libc.ts';

/** These errors mean that the disk is full or broken. After any other error the caller writes zeros instead. */
const DISK_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EIO']);

/** Resolves to null, or to the name of the error. */
export type Fallocate = (fd: number, sizeBytes: number) => Promise<string | null>;

/** Not `posix_fallocate`, which glibc imitates with one write per block. */
const call = systemCall('int fallocate(int fd, int mode, int64_t offset, int64_t size)');

/** Only Linux has the call. On a 32-bit processor, the size of `off_t` depends on how the C library was built. */
const fallocate: Fallocate = async (fd, sizeBytes) =>
  process.platform === 'linux' && process.arch.endsWith('64')
    ? call(fd, 0, 0, sizeBytes)
    : 'ENOSYS';

export class BlockReserver {
  readonly #onUnavailable: (why: string) => void;
  #fallocate: Fallocate | null;

  /** @param onUnavailable runs once; nothing is reserved from then on */
  constructor(onUnavailable: (why: string) => void, allocate = fallocate) {
    this.#onUnavailable = onUnavailable;
    this.#fallocate = allocate;
  }

  /**
   * @returns false: the caller must write zeros
   * @throws an error with the `code` of the system, if the disk is full or fails
   */
  async reserve(fd: number, sizeBytes: number): Promise<boolean> {
    if (this.#fallocate === null) return false;
    const code = await this.#fallocate(fd, sizeBytes);
    if (code === null) return true;
    const why = `fallocate failed with ${code}`;
    if (DISK_CODES.has(code)) throw Object.assign(new Error(why), { code });
    if (code === 'EINTR') return false;
    this.#fallocate = null;
    this.#onUnavailable(why);
    return false;
  }
}
