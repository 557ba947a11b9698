/**
 * What a pull finds in its queue: a pure look at the applied state.
 *
 * Members that received message by message may have left something: what they have acknowledged is passed over, and what
 * one of them still holds is waited for.
 */
import { advance, QueueOffset } from '../../../base/units.ts';
import { NO_ORDER } from '../../../protocol/message/message-group.ts';
import type {
  DerivedState,
  InFlightMessages,
  QueueUnit,
} from '../../../store/state/derived-state.ts';
import { CONSUME_LIMITS } from '../../common/limits.ts';
import type { GroupQueue } from '../messages/queues.ts';
import { isSkippedRetry } from './skipped-retries.ts';

export interface FoundUnit {
  readonly unit: QueueUnit;
  /** How often members that receive have had it. */
  readonly attempts: number;
}

export interface PullScan {
  readonly units: readonly FoundUnit[];
  /** Where to look next. */
  readonly nextOffset: QueueOffset;
  /** When somebody who holds the next message has to give it back; null: nobody does. */
  readonly heldUntilMs: number | null;
}

export interface PullScanOptions {
  readonly state: DerivedState;
  readonly queue: GroupQueue;
  readonly from: QueueOffset;
  readonly countMax: number;
  readonly nowMs: number;
  /** false: certainly not. */
  readonly mayMatch: (unit: QueueUnit) => boolean;
}

export function scanQueue(options: PullScanOptions): PullScan {
  const { state, queue, from, countMax, nowMs, mayMatch } = options;
  const { group, topic, queueId } = queue;
  const end = state.queueRange(topic, queueId).next;
  const progress = state.inFlightOf(group, topic, queueId);
  const firstLeft = firstLeftOf(state, queue, progress);
  const units: FoundUnit[] = [];
  let sizeBytes = 0;
  let at = from;
  for (let scansLeft = CONSUME_LIMITS.scannedUnitsMax; at < end && scansLeft > 0; scansLeft--) {
    const unit = state.queueUnit(topic, queueId, at);
    if (unit !== null && !(at >= firstLeft && isConsumed(progress, at, unit))) {
      const delivery = progress.deliveries.at(at);
      const heldUntilMs = delivery?.invisibleUntilMs ?? 0;
      if (heldUntilMs > nowMs) return { units, nextOffset: at, heldUntilMs };
      if (mayMatch(unit) && !isSkippedRetry(state, group, { topic, queueId, queueOffset: at })) {
        const isFull =
          units.length > 0 && sizeBytes + unit.sizeBytes > CONSUME_LIMITS.batchSizeBytesMax;
        if (units.length >= countMax || isFull) break;
        units.push({ unit, attempts: delivery?.attempt ?? 0 });
        sizeBytes += unit.sizeBytes;
      }
    }
    at = advance(at, 1);
  }
  return { units, nextOffset: at, heldUntilMs: null };
}

/** Where members have to go on, within the queue; null: where they are. */
export function resetOf(state: DerivedState, queue: GroupQueue): QueueOffset | null {
  const reset = state.pulling.reset(queue);
  if (reset === null) return null;
  const { min } = state.queueRange(queue.topic, queue.queueId);
  return QueueOffset(Math.max(reset, min));
}

/** From here on up to the offset of the group only some messages are left; infinite: nothing is. */
export function firstLeftOf(
  state: DerivedState,
  { group, topic, queueId }: GroupQueue,
  { deliveries, order }: InFlightMessages,
): number {
  if (deliveries.length === 0 && order.waitingCount === 0) return Number.POSITIVE_INFINITY;
  return state.progress(group, topic, queueId).consumerOffset;
}

function isConsumed(
  { nextOffset, deliveries, order }: InFlightMessages,
  at: QueueOffset,
  unit: QueueUnit,
) {
  if (at >= nextOffset || deliveries.at(at) !== null) return false;
  const waiting = unit.orderKey === NO_ORDER ? null : order.waiting(unit.orderKey);
  return waiting === null || at < waiting.firstOffset;
}
