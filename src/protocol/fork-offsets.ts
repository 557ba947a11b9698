/**
 * A fail-over loses the end of a log, and clients remember offsets from that end. So the offsets that they see jump with
 * each incarnation, and none is used for two messages. The log and the queues themselves stay dense.
 */

/** More messages than a queue ever gets. */
export const QUEUE_OFFSETS_PER_INCARNATION = 1e12;
/** More bytes than a fail-over can lose. */
export const PHYSICAL_OFFSETS_PER_INCARNATION = 1e13;
/** The highest incarnation. Keeps a shown physical offset below 2^53, with a petabyte of log. */
export const FAIL_OVERS_MAX = 800;

/** The incarnation in which a shown queue offset was given out. */
export function incarnationOfOffset(shown: number): number {
  return Math.floor(shown / QUEUE_OFFSETS_PER_INCARNATION);
}

/** A shown queue offset, or the distance between two, without the jumps. */
export function withoutJumps(shown: number): number {
  return shown % QUEUE_OFFSETS_PER_INCARNATION;
}
