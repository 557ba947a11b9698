/** Clients and operators see cluster offsets. Records and handles have local ones, which differ after a queue has moved. */
import { QueueOffset } from '../../../base/units.ts';
import type { StoredMessage } from '../../../protocol/message/message-record.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { clusterOffsetOf } from '../../../store/state/features/placement/own-spans.ts';
import type { DeliveredMessage } from '../../common/broker-api.ts';
import { deliveredMessageOf } from '../../common/message-contents.ts';
import { isHeld } from './hold-records.ts';

type Place = Pick<StoredMessage, 'topic' | 'queueId' | 'queueOffset'>;

export function shownOffsetOf(
  state: DerivedState,
  { topic, queueId, queueOffset }: Place,
): QueueOffset {
  const own = state.layout(topic)?.queues[queueId]?.own;
  return own === undefined ? queueOffset : QueueOffset(clusterOffsetOf(own, queueOffset));
}

export function shownMessageOf(
  state: DerivedState,
  stored: StoredMessage,
  delivery: Parameters<typeof deliveredMessageOf>[1],
): DeliveredMessage {
  const message = deliveredMessageOf(stored, delivery);
  const queueOffset = shownOffsetOf(state, stored);
  return queueOffset === stored.queueOffset || isHeld(stored)
    ? message
    : { ...message, queueOffset };
}
