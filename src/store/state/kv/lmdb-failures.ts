/**
 * What the errors of the package lmdb mean: a damaged file, a failed disk, a full disk, or a wrong call.
 * The first two are final. A read must not return rows after them, and a commit would never settle.
 */
import { FatalError } from '../../../base/errors.ts';
import { KIB } from '../../../base/sizes.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';

/** LMDB passes the numbers of the system on; these are those of Linux. */
const OUT_OF_SPACE_CODES: ReadonlyMap<unknown, string> = new Map([
  [28, 'ENOSPC'],
  [122, 'EDQUOT'],
]);
const EIO = 5;
/** A meta page could not be written. LMDB does nothing after that: not even reads. */
const FAILED_FOR_GOOD = 'MDB_PANIC';
/**
 * What LMDB says about pages that make no sense; BAD_TXN follows any of them in the same transaction.
 * A missing row is no error: a commit fails with NOTFOUND when the list of free pages is inconsistent.
 * A key that is too long is not among them: a request must not be able to condemn the database.
 */
const DAMAGE_PATTERN =
  /^(MDB_(CORRUPTED|NOTFOUND|PAGE_NOTFOUND|PAGE_FULL|CURSOR_FULL|INCOMPATIBLE|INVALID|PROBLEM|BAD_TXN)|Invalid key size)\b/;
/** A write that fits only in part fills the disk, and LMDB calls it an input/output error. */
const FULL_FREE_SIZE_BYTES_MAX = 512 * KIB;

export interface FailureOptions {
  /** Distinguishes a full disk from an I/O error. Without this option, the disk never counts as full. */
  readonly disk?: Pick<Disk, 'room'> | null;
  /** Runs once, before the error is thrown: the caller of a read may only log it. */
  readonly onDamage?: (error: FatalError) => void;
}

export class LmdbFailures {
  readonly #directory: string;
  readonly #options: FailureOptions;
  #final: FatalError | null = null;

  constructor(directory: string, options: FailureOptions) {
    this.#directory = directory;
    this.#options = options;
  }

  /** @throws FatalError after a final failure */
  requireNone(): void {
    if (this.#final !== null) throw this.#final;
  }

  /** A commit runs on another thread, so a read may be the first to see its failure. */
  ofRead(error: unknown): unknown {
    if (!(error instanceof Error) || error instanceof FatalError) return error;
    if (error.message.includes(FAILED_FOR_GOOD)) return this.#diskFailed('EIO', error);
    return DAMAGE_PATTERN.test(error.message) ? this.damaged(error.message) : error;
  }

  /**
   * A DiskError means that the commit found no room, changed nothing and may be tried again.
   * @param isUndone whether LMDB is as it was before the commit
   */
  async ofCommit(rejection: unknown, isUndone: () => boolean): Promise<unknown> {
    const error = await causeOf(rejection);
    // The package refuses an empty or overlong key before LMDB sees it, so in a commit this comes from a bad page.
    if (error instanceof Error && error.message.startsWith('MDB_BAD_VALSIZE'))
      return this.damaged(error.message);
    const number = error instanceof Error && 'code' in error ? error.code : null;
    const isFull = number === EIO && (await this.#isOutOfRoom());
    const code = isFull ? 'ENOSPC' : OUT_OF_SPACE_CODES.get(number);
    if (code === undefined)
      return number === EIO ? this.#diskFailed('EIO', error) : this.ofRead(error);
    // Otherwise the sync failed. The kernel may have dropped the pages, and a later sync would not say so (H2).
    if (!isUndone()) return this.#diskFailed(code, error);
    return new DiskError('commit to', this.#directory, code, { cause: error });
  }

  damaged(details: string): FatalError {
    if (this.#final !== null) return this.#final;
    const message = `The database in ${this.#directory} is damaged: ${details}`;
    this.#final = new FatalError('logDamaged', message);
    this.#options.onDamage?.(this.#final);
    return this.#final;
  }

  #diskFailed(code: string, error: unknown): FatalError {
    const cause = new DiskError('commit to', this.#directory, code, { cause: error });
    this.#final ??= new FatalError('diskFailed', cause.message, { cause });
    return this.#final;
  }

  async #isOutOfRoom(): Promise<boolean> {
    try {
      const room = await this.#options.disk?.room(this.#directory);
      return room !== undefined && room.freeBytes < FULL_FREE_SIZE_BYTES_MAX;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      // The free space is unknown, so the failure counts as an I/O error.
      return false;
    }
  }
}

/** LMDB rejects with a general error that holds a promise, rejected too, of what really happened. */
async function causeOf(error: unknown): Promise<unknown> {
  if (!(error instanceof Error) || !('commitError' in error)) return error;
  try {
    await error.commitError;
  } catch (cause) {
    return cause;
  }
  return error;
}
