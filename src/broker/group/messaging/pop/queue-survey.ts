/** Scans the queues of a topic once per round, for what they can deliver to a consumer group. */

import { QueueOffset } from '../../../../base/units.ts';
import type { DerivedState, GroupConfig, InFlight } from '../../../../store/state/derived-state.ts';
import { CONSUME_LIMITS, MEMBER_FILTERS } from '../../../common/limits/consume.ts';
import { type DueQueue, dueInWindow, type SeenDue, type WindowOptions } from './due-window.ts';
import type { Closed, Opening } from './gate-rules.ts';
import { RoundOrder } from './round-order.ts';
import type { Redelivery, Suspects } from './suspects.ts';

/** One queue as the polls of one round see it. */
export interface QueueView {
  readonly queueId: number;
  /** The first offset that was never delivered; advances as polls take messages. */
  nextOffset: QueueOffset;
  /** One past the last message; `nextOffset` if the consumer group may not take new ones. */
  readonly end: QueueOffset;
  /** At least `end`: one past the last proposed message, if polls may take those (coming-messages.ts). */
  readonly comingEnd: number;
  /** From this offset on, ordered messages wait for earlier spans in other broker groups (order-gate.ts). */
  readonly orderedEnd: number;
  readonly opening?: Opening | undefined;
  /** The expired deliveries in the window (due-window.ts) that have attempts left, ascending; shrinks as polls take them. */
  due: Redelivery[];
  /** More have expired than the window has. */
  readonly isCut: boolean;
  /** Whether an unacknowledged delivery is invisible, or cannot be repeated now; set as polls take messages. */
  isBusy: boolean;
  /** The expired deliveries when the round began, counted up to `MEMBER_FILTERS.leftMax`. */
  dueCount(): number;
  readonly order: RoundOrder;
  /** Whether messages that have waited for their message group may be ready. */
  hasWaiting: boolean;
}

export function mayDeliver({ due, isCut, nextOffset, comingEnd, hasWaiting }: QueueView): boolean {
  return due.length > 0 || isCut || nextOffset < comingEnd || hasWaiting;
}

export interface QueueSurvey extends Omit<SeenDue, 'queues'> {
  /** Omits the queues that have nothing to deliver. */
  readonly views: readonly QueueView[];
  /** Expired deliveries without attempts left; they become dead letters. */
  readonly exhausted: readonly { readonly queueId: number; readonly inFlight: InFlight }[];
  /** When the next delivery expires; null: none is in flight. */
  readonly nextExpiryMs: number | null;
  /** An expired delivery cannot be judged yet. */
  readonly hasUndecided: boolean;
  /** So many deliveries are in flight that the views offer no new message. */
  readonly isFull: boolean;
}

export interface SurveyOptions extends WindowOptions {
  readonly state: DerivedState;
  readonly group: GroupConfig;
  readonly orderedEnds: ReadonlyMap<number, number>;
  readonly openings?: Closed['openings'];
  readonly isDeadLetterTopic: boolean;
  readonly inFlightCountMax: number;
  readonly suspects: Pick<Suspects, 'judge'>;
  readonly comingEnd: (queueId: number) => number;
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
  const queues: DueQueue[] = [];
  for (let queueId = 0; queueId < topic.queueCount; queueId++) {
    if (!pulled.has(queueId))
      queues.push({ queueId, progress: state.inFlightOf(group.group, topic.topic, queueId) });
  }
  const expired = queues.filter(
    ({ progress }) => (progress.deliveries.firstDueMs ?? Infinity) <= nowMs,
  );
  const inFlightCount = queues.reduce((sum, { progress }) => sum + progress.deliveries.length, 0);
  const isFull = inFlightCount >= options.inFlightCountMax;
  const { queues: seen, hasBacklog, nextPlace } = dueInWindow(expired, options);
  for (const { queueId, progress } of queues) {
    const range = state.queueRange(topic.topic, queueId);
    const { deliveries, isCut } = seen.get(queueId) ?? NONE_DUE;
    const due: Redelivery[] = [];
    for (const inFlight of deliveries) {
      if (options.isLocked(queueId, inFlight.queueOffset)) continue;
      const next = options.suspects.judge({ group, topic, queueId, inFlight }, nowMs);
      if (next === null) hasUndecided = true;
      else if (isExhausted(next.attempt, group, options.isDeadLetterTopic)) {
        exhausted.push({ queueId, inFlight });
      } else due.push(next);
    }
    due.sort((a, b) => a.expired.queueOffset - b.expired.queueOffset);
    const nextMs = progress.deliveries.nextDueAfter(nowMs);
    // A delivery that a dead letter holds has a deadline beyond the range of a timer.
    const latestMs = nowMs + CONSUME_LIMITS.invisibleMsMax;
    if (nextMs !== null) nextExpiryMs = Math.min(nextExpiryMs ?? latestMs, nextMs);
    // Retention may have removed messages that the group never read.
    const nextOffset = QueueOffset(Math.max(progress.nextOffset, range.min));
    const hasWaiting = progress.order.ready.length > 0;
    const end = isFull ? nextOffset : range.next;
    const comingEnd = isFull ? end : Math.max(end, options.comingEnd(queueId));
    if (due.length === 0 && nextOffset >= comingEnd && !hasWaiting && !isCut) continue;
    let count = isCut ? null : due.length;
    const dueCount = () => {
      count ??= progress.deliveries.duePage(nowMs, null, MEMBER_FILTERS.leftMax).deliveries.length;
      return count;
    };
    views.push({
      queueId,
      nextOffset,
      end,
      comingEnd,
      orderedEnd: options.orderedEnds.get(queueId) ?? Infinity,
      opening: options.openings?.get(queueId),
      due,
      isCut,
      isBusy: nextMs !== null || due.length < deliveries.length,
      dueCount,
      order: new RoundOrder(state, topic.topic, queueId, progress, nowMs),
      hasWaiting,
    });
  }
  return { views, exhausted, nextExpiryMs, hasUndecided, isFull, hasBacklog, nextPlace };
}

const NONE_DUE = { deliveries: [], isCut: false } as const;

/** A message in the consumer group's own dead-letter topic has nowhere to go, so it is retried for ever. */
export function isExhausted(
  nextAttempt: number,
  group: GroupConfig,
  isDeadLetterTopic: boolean,
): boolean {
  return !isDeadLetterTopic && nextAttempt > group.maxAttempts;
}
