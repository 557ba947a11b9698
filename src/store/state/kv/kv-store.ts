/**
 * The port to the database under derived state: an ordered map from bytes to bytes that commits many
 * changes at once.
 *
 * A key is a string of characters 0-255, one per byte. JavaScript hashes and compares such strings
 * natively, and their order is the order of the bytes.
 */
import type { ByteBuilder } from '../../../base/byte-builder.ts';

export type KvKey = string;

export interface KvRow {
  readonly key: KvKey;
  /** The reader owns the bytes. */
  readonly value: Uint8Array;
}

/** A null value deletes the row. */
export type KvChange = readonly [KvKey, Uint8Array | null];

/** Changes in which each key occurs once. A Map satisfies this interface. */
export interface KvChanges extends Iterable<KvChange> {
  readonly size: number;
  /** Faster than iterating. A key in a builder is valid during its visit only, and a value until the commit resolves. */
  forEach(visit: (value: Uint8Array | null, key: KvKey | ByteBuilder) => void): void;
}

/**
 * What a view showed is not there any more: another database has taken the place of its store, or it was open for
 * longer than READER_LIFE. Long readers must expect this.
 */
export class ViewRevoked extends Error {
  override readonly name = 'ViewRevoked';
  constructor(why = 'The database was replaced while it was being read') {
    super(why);
  }
}

/** One finished commit, whatever is committed afterwards. Reads throw ViewRevoked once it is revoked. */
export interface KvView {
  /** The value, owned by the caller; null when absent. */
  get(key: KvKey): Uint8Array | null;
  /** Rows with from <= key < to, ascending. An iteration must end in the turn in which it began. */
  range(from: KvKey, to: KvKey): Iterable<KvRow>;
  /** The store keeps the view's rows until this call, or until it revokes the view. Idempotent. */
  close(): void;
}

/** `needsCommit`: some rows lack a checksum, and get one with each commit. */
export type ScrubStep = 'underWay' | 'finished' | 'needsCommit';

export interface KvStore {
  /** The value, owned by the caller; null when absent. Sees finished commits only. */
  get(key: KvKey): Uint8Array | null;
  /** Rows with from <= key < to, ascending. After a commit, an iteration continues in the new rows. */
  range(from: KvKey, to: KvKey): Iterable<KvRow>;
  /**
   * Commits atomically, also across a power cut. A commit may not be durable yet when it resolves, but commits become
   * durable in order. One commit runs at a time, and its values must not change until it resolves.
   */
  commit(changes: KvChanges): Promise<void>;
  /**
   * Reads the pages of these rows on another thread, so that `get` does not wait for the disk. Only stores on a disk
   * implement this. @throws ViewRevoked if the store is closed by then
   */
  warm?(keys: readonly KvKey[]): Promise<void>;
  /** The last finished commit. */
  view(): KvView;
  /** Condemns a database that has lost a row. Only stores on a disk implement this. @returns the error to throw */
  damaged?(details: string): Error;
  /** Verifies the next few rows of a pass over all. Only stores on a disk implement this. @throws FatalError */
  scrubStep?(): ScrubStep;
  /** Removes every row. */
  clear(): Promise<void>;
  /** Open views become unusable. Idempotent. */
  close(): Promise<void>;
}
