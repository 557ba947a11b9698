/**
 * A failover loses the end of a log, and clients remember offsets from that end. So the offsets that they see jump with
 * each incarnation, and none is used for two messages. The log and the queues themselves stay dense.
 */
import { QueueOffset } from '../base/units.ts';

/** More messages than a queue ever gets. */
export const QUEUE_OFFSETS_PER_INCARNATION = 1e12;
/** More bytes than a failover can lose. */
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

/**
 * The shown offset that lies `count` places before another. It may lie before the first that is still stored.
 * @param ask sends a list request with this `backCount` and a `countMax` of 0. Only used after a failover.
 */
export async function offsetBefore(
  offset: number,
  count: number,
  ask: (offset: QueueOffset, backCount: number) => Promise<{ readonly next: QueueOffset }>,
): Promise<QueueOffset> {
  const subtracted = Math.max(0, offset - count);
  if (incarnationOfOffset(offset) === 0) return QueueOffset(subtracted);
  // A broker group counts back within its own span only.
  return QueueOffset(Math.min(subtracted, (await ask(QueueOffset(offset), count)).next));
}
