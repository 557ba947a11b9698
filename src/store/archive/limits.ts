/** Bounds of the archive. */
import { MIB } from '../../base/sizes.ts';

export interface ArchiveLimits {
  /** A block is read, checked and decrypted as a whole. */
  readonly blockSizeBytes: number;
  /** The blocks of one object. An archiver holds two objects for each broker group. */
  readonly blockCountMax: number;
  /** The period is half of the promised lag; the rest is for writing and reading back. */
  readonly periodMs: number;
  /** An idle cluster proves this often that nothing has happened. */
  readonly idlePeriodMs: number;
  /** A restored node applies the entries since the snapshot before it serves. */
  readonly snapshotPeriodMs: number;
}

export const ARCHIVE_LIMITS: ArchiveLimits = {
  blockSizeBytes: MIB,
  blockCountMax: 8,
  periodMs: 5_000,
  idlePeriodMs: 10 * 60_000,
  snapshotPeriodMs: 60 * 60_000,
};

export const ARCHIVE_POLL_MS = 1_000;
/** How often an object is written if its copy does not read back correctly. */
export const WRITE_ATTEMPTS_MAX = 3;
/** Small objects that are read at once. */
export const READS_AT_ONCE_MAX = 16;
/** A node that has failed is asked last for this long. */
export const SOURCE_REST_MS = 60_000;
/** How far the clocks of a cluster may differ, and how long a stored message may wait for its commit. */
export const TIME_SLACK_MS = 10 * 60_000;
