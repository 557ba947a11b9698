/**
 * Records where a retry or a dead letter comes from, in one property of the copy: `source [queue offset place]`. The
 * message id is not enough: one message object may be sent many times, and one record may fail again after a reset.
 */

import { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import { messageIdOf, type StoredMessage } from '../../../../protocol/message/message-record.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { retryTopicOf } from '../../../common/names.ts';
import { readMessage } from '../../core/messages/message-reader.ts';

export type OriginalPlace = Pick<StoredMessage, 'queueId' | 'queueOffset' | 'physicalOffset'>;

/** No record is at this place. A copy that names it becomes a dead letter in a hand-over. */
export const GONE_ORIGINAL: OriginalPlace = {
  queueId: 0,
  queueOffset: QueueOffset(0),
  physicalOffset: PhysicalOffset(0),
};

interface Sources {
  readonly replica: Pick<Replica, 'log' | 'state'>;
  readonly groupId: string;
}

export interface Descent {
  /** The record that was copied: the original, an earlier retry or a dead letter. */
  readonly source: PhysicalOffset;
  /** The position in the consumed topic; null if unknown. */
  readonly original: OriginalPlace | null;
}

export function formatDescent({ source, original }: Descent): string {
  if (original === null) return String(source);
  return [source, original.queueId, original.queueOffset, original.physicalOffset].join(' ');
}

/** @returns null if a client or version 0.2.0 made the copy */
export function descentOf({ properties }: StoredMessage): Descent | null {
  const text = properties.get(MESSAGE_PROPERTY.descent) ?? '';
  const found = /^(\d{1,16})(?: (\d{1,9}) (\d{1,15}) (\d{1,16}))?$/.exec(text);
  if (found === null) return null;
  const source = PhysicalOffset(Number(found[1]));
  if (found[2] === undefined) return { source, original: null };
  const original = {
    queueId: Number(found[2]),
    queueOffset: QueueOffset(Number(found[3])),
    physicalOffset: PhysicalOffset(Number(found[4])),
  };
  return { source, original };
}

/**
 * The topic from which the consumer group first got the message. A consumed dead letter names the topic of another
 * group.
 */
export function consumedTopicOf(
  group: string,
  { properties, topic }: Pick<StoredMessage, 'properties' | 'topic'>,
): string {
  if (topic !== retryTopicOf(group)) return topic;
  return properties.get(MESSAGE_PROPERTY.retryTopic) ?? topic;
}

export function namesOriginal(copy: StoredMessage): boolean {
  return (descentOf(copy)?.original ?? null) !== null;
}

/** Whether retention has removed the original of a pull consumer's retry copy. The copy then replaces the original. */
export function hasOutlivedOriginal({ replica: { state } }: Sources, copy: StoredMessage): boolean {
  const { physicalOffset } = descentOf(copy)?.original ?? GONE_ORIGINAL;
  const isBeforeLog =
    physicalOffset < state.logStart.offset && state.copyOf(physicalOffset) === null;
  return isBeforeLog && physicalOffset !== GONE_ORIGINAL.physicalOffset;
}

/** @returns null if the copy names no original, or this log does not have it */
export async function originalOf(
  { replica: { log, state } }: Sources,
  topic: string,
  copy: StoredMessage,
): Promise<StoredMessage | null> {
  const named = descentOf(copy)?.original ?? null;
  if (named === null) return null;
  const unit = state.queueUnit(topic, named.queueId, named.queueOffset);
  const found =
    unit?.physicalOffset === named.physicalOffset ? await readMessage({ log, state }, unit) : null;
  // `site reconcile` stores copies whose places are those of another broker group's log.
  return found !== null && messageIdOf(found) === messageIdOf(copy) ? found : null;
}

/** When a spread topic becomes fixed, only the queues of its home go on. No poll reaches what the others have stored. */
export function isLeftBehind(
  { groupId, replica }: Sources,
  { topic, queueId, queueOffset }: Pick<StoredMessage, 'topic' | 'queueId' | 'queueOffset'>,
): boolean {
  const layout = replica.state.layout(topic);
  if (!isFixed(layout)) return (layout?.placement.home || groupId) !== groupId;
  return queueOffset < (layout.queues[queueId]?.own[0]?.localFirst ?? Number.POSITIVE_INFINITY);
}

export function isFinished(
  { replica: { state } }: Sources,
  group: string,
  { topic, queueId, queueOffset }: StoredMessage,
): boolean {
  const { deliveries, nextOffset } = state.inFlightOf(group, topic, queueId);
  return queueOffset < nextOffset && deliveries.at(queueOffset) === null;
}
