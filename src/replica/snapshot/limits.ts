/** Bounds of taking, sending and installing snapshots, each with its reason. */
import { MIB } from '../../base/sizes.ts';

export interface SnapshotLimits {
  /** A new snapshot is taken after this many applied entries for each {@link SMALL_SNAPSHOT_CHUNKS_MAX} chunks of the last. */
  readonly entriesMax: number;
  readonly periodMs: number;
  /** The minimum time between two snapshots, even on request. */
  readonly pauseMsMin: number;
  readonly bytesPerSecondMax: number;
  /** A member that has been silent for this long no longer delays retention (H17). */
  readonly memberGraceMs: number;
}

export const SNAPSHOT_LIMITS: SnapshotLimits = {
  // Bounds the replay after a start that has lost its derived state.
  entriesMax: 100_000,
  periodMs: 10 * 60 * 1000,
  // Retention moves by whole segments, which a busy log fills in seconds.
  pauseMsMin: 5_000,
  // The rate for all receivers of one node together: half a Gbit/s.
  bytesPerSecondMax: 64 * MIB,
  memberGraceMs: 60 * 60 * 1000,
};

/**
 * Larger snapshots are taken less often, so that their cost for each applied entry stays the same. Held messages and
 * deliveries in flight have rows there: a million of them fill about a hundred chunks.
 */
export const SMALL_SNAPSHOT_CHUNKS_MAX = 4;

/** The pause after a snapshot that could not be written or read back. */
export const TAKE_RETRY_MS = 10_000;

/** The timeout of one chunk, including the wait at the rate limit. A transfer that times out can resume. */
export const CHUNK_MS_MAX = 10_000;
/** Chunks that one receiver reads at once: the sender's rate for a round trip of 250 ms. */
export const CHUNKS_AHEAD_MAX = 16;
/** A chunk that takes longer has waited behind others, so fewer are read at once. It is far below the timeout. */
export const QUICK_CHUNK_MS_MAX = 500;
/** The timeout of an offer, in addition to the time for its chunks: the receiver verifies and syncs the file. */
export const OFFER_MS_MIN = 30_000;
/** The timeout of a call that is answered from memory. */
export const ASK_MS_MAX = 2_000;
/** The pause between rounds of a replica that asks all members for a missing snapshot. */
export const FETCH_PAUSE_MS = 1_000;
