/** Receipt handles as requests bring them. */
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { liteHomeOf } from '../../common/names.ts';
import { decodeReceiptHandle, isAttempt, type ReceiptHandle } from '../../common/receipt-handle.ts';

/** @returns null unless the handle is one of ours for this group and topic */
export function handleFor(
  state: DerivedState,
  request: { readonly group: string; readonly topic: string },
  text: string,
): ReceiptHandle | null {
  const handle = decodeReceiptHandle(text);
  if (handle === null) return null;
  const { deliveryId, group, queueId, queueOffset, topic } = handle;
  const isOfTopic = topic === request.topic || topic === liteHomeOf(request.topic);
  if (group !== request.group || !isOfTopic) return null;
  const held = state.heldOf(group, topic, queueId).deliveries.at(queueOffset);
  if (held === null || !isAttempt(deliveryId, held.attempt)) return handle;
  return { ...handle, deliveryId: held.deliveryId };
}

export function invalidHandle(why: string): BrokerError {
  return new BrokerError(
    'invalidHandle',
    `The receipt handle ${why}. Receive the message again to get a valid one.`,
  );
}
