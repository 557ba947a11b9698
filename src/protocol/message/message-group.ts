/**
 * Message groups: messages with the same one are consumed in the order in which they were stored. The group is
 * a text that the producer gives; stores and locks know it by its order key, 32 bits. Two groups with one key
 * wait for each other, which costs time and never order.
 */
import { assert } from '../../base/assert.ts';
import { javaHashCode } from './java-hash.ts';

/** A message without a message group. */
export const NO_ORDER = 0;
/** In consume queue units it would be the sign of a tags code. */
const SIGN = 0xffff_ffff;

/** Never {@link NO_ORDER}. */
export function orderKeyOf(messageGroup: string): number {
  const hash = javaHashCode(messageGroup) >>> 0;
  return hash === NO_ORDER || hash === SIGN ? 1 : hash;
}

const LCG_MULTIPLIER = 2_862_933_555_777_941_757n;
const TWO_TO_31 = 2 ** 31;

/**
 * RocketMQ's rule for the queue of a message group: Guava's `Hashing.consistentHash` of Java's hash code
 * (RocketMQ SendMessageActivity). With more queues a group stays or moves to a new one.
 */
export function queueOfGroup(messageGroup: string, queueCount: number): number {
  assert(queueCount > 0, 'a topic has queues');
  let state = BigInt(javaHashCode(messageGroup));
  let queueId = 0;
  for (;;) {
    state = BigInt.asUintN(64, state * LCG_MULTIPLIER + 1n);
    const share = (Number(state >> 33n) + 1) / TWO_TO_31;
    const next = Math.floor((queueId + 1) / share);
    if (next >= queueCount) return queueId;
    queueId = next;
  }
}
