/** Scans the queues of a topic once per round, for what they can deliver to a consumer group. */

import { QueueOffset } from '../../../../base/units.ts';
import type {
  DerivedState,
  GroupConfig,
  InFlight,
  TopicConfig,
} from '../../../../store/state/derived-state.ts';
import { RoundOrder } from './round-order.ts';
import type { Redelivery, Suspects } from './suspects.ts';

/** One queue as the polls of one round see it. */
export interface QueueView {
  readonly queueId: number;
  /** The first offset that was never delivered; advances as polls take messages. */
  nextOffset: QueueOffset;
  /** One past the last message. */
  readonly end: QueueOffset;
  /** From this offset on, ordered messages wait for earlier spans in other broker groups (order-gate.ts). */
  readonly orderedEnd: number;
  /** Expired deliveries with attempts left, ascending; shrinks as polls take them. */
  due: Redelivery[];
  /** Unacknowledged deliveries that are not in `due`; grows as polls take messages. */
  busyCount: number;
  readonly order: RoundOrder;
  /** Whether messages may be waiting for their message group. */
  hasWaiting: boolean;
}

export function mayDeliver({ due, nextOffset, end, hasWaiting }: QueueView): boolean {
  return due.length > 0 || nextOffset < end || hasWaiting;
}

export interface QueueSurvey {
  /** Omits the queues that have nothing to deliver. */
  readonly views: readonly QueueView[];
  /** Expired deliveries without attempts left; they become dead letters. */
  readonly exhausted: readonly { readonly queueId: number; readonly inFlight: InFlight }[];
  /** When the next delivery expires; null: none is in flight. */
  readonly nextExpiryMs: number | null;
  /** An expired delivery cannot be judged yet. */
  readonly hasUndecided: boolean;
}

export interface SurveyOptions {
  readonly state: DerivedState;
  readonly topic: TopicConfig;
  readonly group: GroupConfig;
  readonly orderedEnds: ReadonlyMap<number, number>;
  readonly nowMs: number;
  readonly isDeadLetterTopic: boolean;
  readonly suspects: Pick<Suspects, 'judge'>;
  /** Another decision about the message is in progress. */
  readonly isLocked: (queueId: number, queueOffset: QueueOffset) => boolean;
}

export function surveyQueues(options: SurveyOptions): QueueSurvey {
  const { state, topic, group, nowMs } = options;
  const views: QueueView[] = [];
  const exhausted: { queueId: number; inFlight: InFlight }[] = [];
  let nextExpiryMs: number | null = null;
  let hasUndecided = false;
  const pulled = state.pulling.queues(group.group, topic.topic);
  for (let queueId = 0; queueId < topic.queueCount; queueId++) {
    if (pulled.has(queueId)) continue;
    const range = state.queueRange(topic.topic, queueId);
    const progress = state.inFlightOf(group.group, topic.topic, queueId);
    const due: Redelivery[] = [];
    for (const inFlight of progress.deliveries.dueUntil(nowMs)) {
      if (options.isLocked(queueId, inFlight.queueOffset)) continue;
      const next = options.suspects.judge({ group, topic, queueId, inFlight }, nowMs);
      if (next === null) hasUndecided = true;
      else if (isExhausted(next.attempt, group, options.isDeadLetterTopic)) {
        exhausted.push({ queueId, inFlight });
      } else due.push(next);
    }
    due.sort((a, b) => a.expired.queueOffset - b.expired.queueOffset);
    const nextMs = progress.deliveries.nextDueAfter(nowMs);
    if (nextMs !== null) nextExpiryMs = Math.min(nextExpiryMs ?? Infinity, nextMs);
    // Retention may have removed messages that the group never read.
    const nextOffset = QueueOffset(Math.max(progress.nextOffset, range.min));
    const hasWaiting = progress.order.waitingCount > 0;
    if (due.length === 0 && nextOffset >= range.next && !hasWaiting) continue;
    const order = new RoundOrder(state, topic.topic, queueId, progress.order, (at) => {
      return (progress.deliveries.at(at)?.invisibleUntilMs ?? 0) > nowMs;
    });
    const busyCount = progress.deliveries.length - due.length;
    const ends = { end: range.next, orderedEnd: options.orderedEnds.get(queueId) ?? Infinity };
    views.push({ queueId, nextOffset, ...ends, due, busyCount, order, hasWaiting });
  }
  return { views, exhausted, nextExpiryMs, hasUndecided };
}

/** A message in the consumer group's own dead-letter topic has nowhere to go, so it is retried for ever. */
export function isExhausted(
  nextAttempt: number,
  group: GroupConfig,
  isDeadLetterTopic: boolean,
): boolean {
  return !isDeadLetterTopic && nextAttempt > group.maxAttempts;
}
