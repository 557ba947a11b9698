/** Look-ups in the queues of a topic. */

import type { LocalOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { isHeld } from '../../../../protocol/message/message-record.ts';
import type { DerivedState, TopicConfig } from '../../../../store/state/derived-state.ts';
import { checkTopicName } from '../../../common/names.ts';
import { topicNotFound } from '../metadata/metadata.ts';

export interface GroupQueue {
  readonly group: string;
  readonly topic: string;
  readonly queueId: number;
}

/** @throws BrokerError topicNotFound, badRequest */
export function queueOf(
  state: DerivedState,
  { topic: name, queueId }: Pick<GroupQueue, 'topic' | 'queueId'>,
): TopicConfig {
  checkTopicName(name);
  const topic = state.topic(name);
  if (topic === null) throw topicNotFound(name);
  if (queueId < topic.queueCount) return topic;
  throw brokerError('noSuchQueue', { topic: name, queueId, queueIdMax: topic.queueCount - 1 });
}

/** The first message that was stored at this time or later; the end of the queue when there is none. */
export function firstStoredFrom(
  state: DerivedState,
  topic: string,
  queueId: number,
  atMs: number,
): LocalOffset {
  return state.firstMessage(topic, queueId, (unit) => unit.storeTimestampMs >= atMs);
}

/** The key index still points to a purged message until its segment leaves the log. */
export function isPurged(state: DerivedState, message: StoredMessage): boolean {
  const { topic, queueId, queueOffset } = message;
  return !isHeld(message) && state.messageFrom(topic, queueId, queueOffset) > queueOffset;
}

/** Whether the queue has a deliverable message: new, expired, or no longer blocked by its message group. */
export function hasMessage(
  state: DerivedState,
  { group, topic, queueId }: GroupQueue,
  nowMs: number,
): boolean {
  if (state.pulling.queues(group, topic).has(queueId)) return false;
  const { deliveries, nextOffset, order } = state.inFlightOf(group, topic, queueId);
  const isDue = (deliveries.firstDueMs ?? Infinity) <= nowMs;
  const { next } = state.queueRange(topic, queueId);
  return nextOffset < next || isDue || order.ready.length > 0;
}
