/** Records have local offsets. The offsets that clients and operators see differ after a queue move or a failover. */

import { PhysicalOffset, type ShownOffset, type WithLocalOffsets } from '../../../../base/units.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { isHeld } from '../../../../protocol/message/message-record.ts';
import { deliveredMessageOf } from '../../../../protocol/message-contents.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { DeliveredMessage, ReceiveRequest } from '../../../common/broker-api.ts';
import { decodeReceiptHandle, handleOfAttempt, markOf } from '../../../common/receipt-handle.ts';

type Place = Pick<StoredMessage, 'topic' | 'queueId' | 'queueOffset'>;
type Delivery = Parameters<typeof deliveredMessageOf>[1];

export function shownOffsetOf(
  state: DerivedState,
  { topic, queueId, queueOffset }: WithLocalOffsets<Place>,
): ShownOffset {
  return state.shownQueue(topic, queueId).shown(queueOffset);
}

export function shownPhysicalOf(state: DerivedState, local: PhysicalOffset): PhysicalOffset {
  return PhysicalOffset(state.forks.log.shown(local));
}

/** @returns null if the offset is from a part of the log that a failover has lost */
export function localPhysicalOf(state: DerivedState, shown: PhysicalOffset): PhysicalOffset | null {
  const local = state.forks.log.survivor(shown);
  return local === null ? null : PhysicalOffset(local);
}

/** Classic consumers read the delay level. Other readers do not get it, since it would delay what they send on. */
export function polledMessageOf(
  state: DerivedState,
  stored: StoredMessage,
  delivery: Delivery,
  { isClassic }: Pick<ReceiveRequest, 'isClassic'>,
): DeliveredMessage {
  if (isClassic !== true) return shownMessageOf(state, stored, delivery);
  const handle = classicHandleOf(delivery.handle);
  const message = shownMessageOf(state, stored, { ...delivery, handle });
  const level = stored.properties.get(MESSAGE_PROPERTY.delayLevel);
  return level !== undefined && /^\d{1,9}$/.test(level)
    ? { ...message, delayLevel: Number(level) }
    : message;
}

/**
 * A delivery without a mark gets the number 0, which matches no delivery. It then expires, and the redelivery has a
 * mark.
 */
function classicHandleOf(handle: string): string {
  const place = decodeReceiptHandle(handle);
  return place === null ? handle : handleOfAttempt(place, markOf(place.deliveryId) ?? 0);
}

export function shownMessageOf(
  state: DerivedState,
  stored: StoredMessage,
  delivery: Delivery,
): DeliveredMessage {
  const message = deliveredMessageOf(stored, delivery);
  const queueOffset = shownOffsetOf(state, stored);
  return queueOffset === stored.queueOffset || isHeld(stored)
    ? message
    : { ...message, queueOffset };
}
