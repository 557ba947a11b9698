/** Where an exported message was first stored, as its mark at RocketMQ says. */
import type { GroupSurvey, QueuePart } from '../../client/stored-queues.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import { exportNoteOf } from '../../protocol/message/migration-marks.ts';

export interface Origin {
  readonly brokerGroup: string;
  readonly history: string;
  readonly incarnation: number;
  readonly topicNumber: number;
  readonly queueId: number;
  readonly offset: number;
}

export function originNoteOf(exportId: string, { at, topic, queue }: QueuePart, offset: number) {
  const place = [at.incarnation, topic.topicNumber, queue.queueId, offset];
  return [exportId, at.brokerGroup, at.history, ...place].join(' ');
}

/** @returns null unless this cluster has exported the message */
export function originOf(exportId: string, message: StoredMessage): Origin | null {
  const note = /^(\S+) (\S+) (\S+) (\d+) (\d+) (\d+) (\d+)$/.exec(exportNoteOf(message) ?? '');
  if (note?.[1] !== exportId) return null;
  const [, , brokerGroup = '', history = '', incarnation, topicNumber, queueId, offset] = note;
  return {
    brokerGroup,
    history,
    incarnation: Number(incarnation),
    topicNumber: Number(topicNumber),
    queueId: Number(queueId),
    offset: Number(offset),
  };
}

/** @returns null if the message is from another queue, or if a failover or a restore has lost it here */
export function offsetIn({ at, topic, queue }: QueuePart, origin: Origin | null): number | null {
  if (origin === null || origin.queueId !== queue.queueId) return null;
  if (origin.brokerGroup !== at.brokerGroup || origin.history !== at.history) return null;
  if (origin.topicNumber !== topic.topicNumber) return null;
  const end = queue.lostFrom[origin.incarnation] ?? Number.POSITIVE_INFINITY;
  return origin.offset < end ? origin.offset : null;
}

/**
 * Whether an operator has discarded the message here: its topic was deleted, or its broker group has retired, which
 * waits for the consumers.
 *
 * @param surveys of all broker groups
 */
export function isGivenUp(
  { brokerGroup, history, incarnation, topicNumber }: Origin,
  surveys: readonly GroupSurvey[],
): boolean {
  const at = surveys.find((each) => each.brokerGroup === brokerGroup);
  if (at === undefined) return true;
  // A restore or a failover can lose a topic too.
  if (at.history !== history || at.incarnation !== incarnation) return false;
  return at.topics.every((topic) => topic.topicNumber !== topicNumber);
}

/** A key that changes when the offsets of the queue begin to mean other messages. */
export function keyOf({ at, topic, queue }: QueuePart): string {
  return [at.brokerGroup, at.history, at.incarnation, topic.topicNumber, queue.queueId].join(' ');
}
