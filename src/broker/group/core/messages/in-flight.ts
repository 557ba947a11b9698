/** Look-ups of in-flight messages and receipt handles, shared by all services. */

import { QueueOffset } from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type { DerivedState, InFlight, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { HeldMessage } from '../../../../store/state/tables/values.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { liteHomeOf } from '../../../common/names.ts';
import {
  attemptOf,
  decodeReceiptHandle,
  encodeReceiptHandle,
  markOf,
  type ReceiptHandle,
} from '../../../common/receipt-handle.ts';

/** One delivery of one message. */
export interface DeliveryName {
  readonly group: string;
  readonly topic: string;
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly deliveryId: string;
}

/**
 * @returns `gone` when the consumer group has finished the message. `stale` when another delivery holds it, or when it is
 * still to come because a reset, a failover or a restore has undone this one.
 */
export function deliveryOf(
  state: DerivedState,
  { group, topic, queueId, queueOffset, deliveryId }: DeliveryName,
  { deliveries, nextOffset, order } = state.inFlightOf(group, topic, queueId),
): InFlight | 'gone' | 'stale' {
  const inFlight = deliveries.at(queueOffset);
  if (inFlight !== null) return inFlight.deliveryId === deliveryId ? inFlight : 'stale';
  const unit = state.queueUnit(topic, queueId, queueOffset);
  if (unit === null) return 'gone';
  const firstToCome = order.waiting(unit.orderKey)?.firstOffset ?? nextOffset;
  return queueOffset >= firstToCome ? 'stale' : 'gone';
}

/** Whether finishing this message may have unblocked the next of its message group, or of its queue for a poll in queue order. */
export function hasSuccessor(
  state: DerivedState,
  { group, topic, queueId, queueOffset }: DeliveryName,
  { deliveries, nextOffset, order } = state.inFlightOf(group, topic, queueId),
): boolean {
  if (deliveries.length === 0 && nextOffset < state.queueRange(topic, queueId).next) return true;
  if (order.isEmpty) return false;
  const orderKey = state.queueUnit(topic, queueId, queueOffset)?.orderKey ?? NO_ORDER;
  if (orderKey === NO_ORDER) return false;
  return order.waiting(orderKey) !== null || order.inFlight(orderKey).length > 0;
}

/** All in-flight messages of the consumer group in the topic. */
export function* allInFlight(
  state: DerivedState,
  group: string,
  { topic, queueCount }: TopicConfig,
): Generator<{ readonly queueId: number; readonly inFlight: InFlight }> {
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const { deliveries } = state.inFlightOf(group, topic, queueId);
    for (const inFlight of deliveries) yield { queueId, inFlight };
  }
}

export function deliveryNameOf({ group, inFlight, queueId, topic }: HeldMessage): DeliveryName {
  const { deliveryId, queueOffset } = inFlight;
  return { group, topic, queueId, queueOffset, deliveryId };
}

/** The handle's offset also identifies the incarnation: a classic client returns only that offset and a mark. */
export function handleOf(state: DerivedState, name: DeliveryName): string {
  const shown = state.forks.queue(name.topic, name.queueId).shown(name.queueOffset);
  if (shown === name.queueOffset) return encodeReceiptHandle(name);
  return encodeReceiptHandle({ ...name, queueOffset: QueueOffset(shown) });
}

/** @returns null unless the handle is one of ours for this group and topic, and no failover has lost its message */
export function handleFor(
  state: DerivedState,
  request: { readonly group: string; readonly topic: string },
  text: string,
): ReceiptHandle | null {
  const decoded = decodeReceiptHandle(text);
  if (decoded === null) return null;
  const { deliveryId, group, queueId, topic } = decoded;
  const isOfTopic = topic === request.topic || topic === liteHomeOf(request.topic);
  if (group !== request.group || !isOfTopic) return null;
  const local = state.forks.queue(topic, queueId).survivor(decoded.queueOffset);
  if (local === null) return null;
  const queueOffset = QueueOffset(local);
  const handle = local === decoded.queueOffset ? decoded : { ...decoded, queueOffset };
  const named = attemptOf(deliveryId);
  if (named === null) return handle;
  const inFlight = state.inFlightOf(group, topic, queueId).deliveries.at(queueOffset);
  const isCurrent = inFlight !== null && markOf(inFlight.deliveryId) === named;
  return isCurrent ? { ...handle, deliveryId: inFlight.deliveryId } : handle;
}

export function invalidHandle(why: string): BrokerError {
  return new BrokerError(
    'invalidHandle',
    `The receipt handle ${why}. Receive the message again to get a valid one.`,
  );
}
