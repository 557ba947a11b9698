/** A consumer group's progress in the spans of fixed queues: those stored here, and how to ask for the others. */
import { QueueOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type { SpanState, SpanStatesRequest } from '../../../../protocol/requests/span-order.ts';
import { isFixed, type OwnSpan, type TopicLayout } from '../../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { pulledQueues } from '../../../../store/state/features/consumers/pulled-queues.ts';
import {
  KEY_OF_LOG,
  restorePoints,
} from '../../../../store/state/features/consumers/restore-points.ts';
import { isHeldByLetter } from '../../../../store/state/features/dead-letters/letter-holds.ts';
import { OPEN } from '../../../../store/state/features/placement/own-spans.ts';
import { spanReleaseOf } from '../../../../store/state/features/placement/span-releases.ts';
import { LETTER_HOLDS } from '../../../common/limits/consume.ts';
import { checkGroupName } from '../../../common/names.ts';
import { firstStoredFrom, hasMessage } from '../../core/messages/queues.ts';
import { isOutside, type MemberQueue } from '../../messaging/pull/member-fence.ts';
import { hasOffset, resetOf } from '../../messaging/pull/pull-scan.ts';

export function spanStatesOf(
  state: DerivedState,
  request: SpanStatesRequest,
  nowMs: number,
): readonly SpanState[] {
  const { atMs, connection, group, member, topic } = request;
  const { queues } = requireLayout(state, request);
  return [...new Set(request.queueIds)].flatMap((queueId) => {
    const own = queues[queueId]?.own ?? [];
    if (own.length === 0) return [];
    const { min, next } = state.queueRange(topic, queueId);
    const consumerOffset = state.consumerOffset(group, topic, queueId);
    const { nextOffset } = state.inFlightOf(group, topic, queueId);
    const { releasedEpoch, resetEpoch, resetId, resetTo } = spanReleaseOf(
      state.tables,
      group,
      topic,
      queueId,
    );
    const atTime = atMs === undefined ? next : firstStoredFrom(state, topic, queueId, atMs);
    const shown = state.shownQueue(topic, queueId);
    return own.map((span) => {
      const { epoch, localFirst, localEnd } = span;
      const within = (local: number): number => shown.shownIn(span, local);
      const isFinished =
        localEnd !== OPEN && (consumerOffset >= localEnd || localEnd === localFirst);
      const openKeys = isFinished ? null : openKeysOf(state, { group, topic, queueId }, localEnd);
      return {
        ...(openKeys !== null && { openKeys }),
        queueId,
        epoch,
        min: within(min),
        end: within(next),
        nextOffset: within(nextOffset),
        isFinished,
        atTime: within(atTime),
        releasedEpoch,
        resetId,
        resetEpoch,
        resetTo,
        ...(request.withPulling && {
          pulling: pullingOf(state, { group, topic, queueId, member, connection }, span, nowMs),
        }),
      };
    });
  });
}

/** A dead letter can keep a span unfinished for days, and must then hold only its own message group in later spans. */
function openKeysOf(state: DerivedState, queue: MemberQueue, end: number): number[] | null {
  const { group, topic, queueId } = queue;
  const { deliveries, nextOffset, order } = state.inFlightOf(group, topic, queueId);
  if (end === OPEN || nextOffset < end || deliveries.length > LETTER_HOLDS.openKeysMax) return null;
  const inFlight = deliveries.between(QueueOffset(0), end);
  if (!state.group(group)?.holdsOrder && !inFlight.some(isHeldByLetter)) return null;
  const keys = new Set([
    ...inFlight.map(
      (each) => state.queueUnit(topic, queueId, each.queueOffset)?.orderKey ?? NO_ORDER,
    ),
    ...order.before(QueueOffset(end)).map(({ orderKey }) => orderKey),
  ]);
  return keys.size > LETTER_HOLDS.openKeysMax ? null : [...keys];
}

function pullingOf(
  state: DerivedState,
  queue: MemberQueue,
  span: OwnSpan,
  nowMs: number,
): NonNullable<SpanState['pulling']> {
  const { group, topic, queueId } = queue;
  const { first, localFirst, localEnd, to } = span;
  const range = state.queueRange(topic, queueId);
  const inside = (local: number): number => Math.max(localFirst, Math.min(local, localEnd));
  const [min, end] = [inside(range.min), inside(range.next)];
  const storedMs = (local: number): number =>
    local < min || local >= end
      ? 0
      : (state.queueUnit(topic, queueId, QueueOffset(local))?.storeTimestampMs ?? 0);
  const reset = resetOf(state, queue);
  const consumed = inside(reset ?? state.consumerOffset(group, topic, queueId));
  const isKnown = reset !== null || hasOffset(state, queue);
  const hasLostEntries =
    state.forks.incarnation > 0 || state.rows(restorePoints).get(KEY_OF_LOG) !== null;
  const pulled = state
    .rows(pulledQueues)
    .get({ topicNumber: state.topicNumber(topic), group, queueId });
  return {
    first,
    to,
    consumerOffset: state.shownQueue(topic, queueId).shownIn(span, consumed),
    hasOffset: isKnown,
    ...(!isKnown && hasLostEntries && { mayLackOffset: true }),
    isPulled: state.pulling.isPulled(queue),
    ...(pulled !== null && pulled.sinceMs <= span.adoptedAtMs && { isInherited: true }),
    isReset: reset !== null,
    ...(isOutside(state, queue) && { isMemberOutside: true }),
    isBroadcasting: state.pulling.isBroadcasting(group, topic) === true,
    hasMessage: hasMessage(state, queue, nowMs),
    firstStoredMs: storedMs(min),
    lastStoredMs: storedMs(end - 1),
    consumedStoredMs: storedMs(consumed - 1),
    waitingStoredMs: storedMs(Math.max(min, consumed)),
  };
}

/** @throws BrokerError illegalGroup, topicNotFound */
export function requireLayout(
  state: DerivedState,
  { group, topic, topicId }: Readonly<Record<'group' | 'topic' | 'topicId', string>>,
): TopicLayout {
  checkGroupName(group);
  const layout = state.layout(topic);
  if (isFixed(layout) && layout.placement.topicId === topicId) return layout;
  throw brokerError('fixedTopicNotHere', { topic });
}
