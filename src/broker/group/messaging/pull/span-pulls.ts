/**
 * Serves a pull from one span of a fixed queue (ADR-23), or after a failover. The request and its answer have shown
 * offsets; the services behind this file see local ones. Where a pull goes next is decided by the node that was asked
 * (cluster/queue-pulls.ts).
 */

import { readU64, viewOf, writeU64 } from '../../../../base/bytes.ts';
import { type Local, QueueOffset, type ShownOffset } from '../../../../base/units.ts';
import {
  PHYSICAL_OFFSET_AT,
  QUEUE_OFFSET_AT,
  TOTAL_SIZE_AT,
} from '../../../../protocol/message/message-record.ts';
import { isFixed, type OwnSpan, type TopicLayout } from '../../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { WHOLE_QUEUE } from '../../../../store/state/features/forks/shown-queue.ts';
import { OPEN } from '../../../../store/state/features/placement/own-spans.ts';
import type { AnswerTo, PullRequest } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { queueOf } from '../../core/messages/queues.ts';
import { type LocalPull, type LocalPulled, mustResolveReset } from './pull-scan.ts';
import { shownTopicNumber } from './topic-numbers.ts';

type Pulled = AnswerTo<PullRequest>;
type Context = Pick<GroupContext, 'state' | 'awaitsRejoin'>;

const NOTHING = new Uint8Array(0);

/** @param serve answers in local offsets; a follower returns null if the leader must answer */
export function pullAtSpan<Other extends null = never>(
  context: Context,
  request: PullRequest,
  serve: (local: LocalPull) => Promise<LocalPulled | Other>,
): Promise<Pulled | Other> {
  const layout = context.state.layout(request.topic);
  if (isFixed(layout)) return pullFixed(context, layout, request, serve);
  if (request.epoch === undefined) {
    if (context.state.forks.incarnation > 0) return pullForked(context.state, request, serve);
    // Local and shown offsets are equal.
    return serve(request as unknown as LocalPull) as Promise<unknown> as Promise<Pulled | Other>;
  }
  // This group's copy of the catalogue is behind.
  return Promise.resolve({ ...nothingAt(request.queueOffset), detour: 'noSpan' });
}

async function pullForked<Other extends null>(
  state: DerivedState,
  request: PullRequest,
  serve: (local: LocalPull) => Promise<LocalPulled | Other>,
): Promise<Pulled | Other> {
  const queueOffset = state.shownQueue(request.topic, request.queueId).local(request.queueOffset);
  const pulled = await serve({ ...request, queueOffset });
  return pulled === null ? pulled : shownAnswer(state, request, WHOLE_QUEUE, pulled);
}

async function pullFixed<Other extends null>(
  context: Context,
  layout: TopicLayout,
  request: PullRequest,
  serve: (local: LocalPull) => Promise<LocalPulled | Other>,
): Promise<Pulled | Other> {
  const { state } = context;
  const { queueId, queueOffset, topic } = request;
  queueOf(state, request);
  // One of the two nodes has missed a deletion, and the epochs of one topic mean nothing in another.
  if (request.topicId !== undefined && request.topicId !== layout.placement.topicId)
    return { ...nothingAt(queueOffset), detour: 'wait' };
  const own = layout.queues[queueId]?.own ?? [];
  const epoch =
    request.epoch ?? (own.findLast(({ first }) => first <= queueOffset) ?? own[0])?.epoch;
  const span = own.find((each) => each.epoch === epoch);
  if (span === undefined) {
    return { ...nothingAt(queueOffset), detour: context.awaitsRejoin() ? 'wait' : 'noSpan' };
  }
  const asked = { ...request, epoch: span.epoch };
  const before = detourOf(context, asked);
  if (before !== null) return before;
  const from = state.shownQueue(topic, queueId).localIn(span, queueOffset);
  const sharedNumber = shownTopicNumber(state, topic);
  const numbered = request.topicNumber === sharedNumber && {
    topicNumber: state.topicNumber(topic),
  };
  const pulled = await serve({ ...asked, ...numbered, queueOffset: from });
  if (pulled === null) return pulled;
  const hasStayed = pulled.outcome === 'nothingNew' || pulled.outcome === 'moved';
  const after = hasStayed ? detourOf(context, asked) : null;
  if (after !== null) return after;
  return {
    ...shownAnswer(state, request, spanOf(state, asked) ?? span, pulled),
    ...(pulled.topicNumber !== undefined && { topicNumber: sharedNumber }),
  };
}

/** @returns null if the span can serve the pull */
function detourOf({ state, awaitsRejoin }: Context, request: PullRequest): Pulled | null {
  const { queueId, queueOffset, topic } = request;
  const span = spanOf(state, request);
  const nothing = nothingAt(queueOffset);
  if (span === undefined) return { ...nothing, detour: 'noSpan' };
  if (mustResolveReset(state, request)) return { ...nothing, detour: 'reset' };
  const range = state.queueRange(topic, queueId);
  const shown = state.shownQueue(topic, queueId);
  const [min, end] = [shown.shownIn(span, range.min), shown.shownIn(span, range.next)];
  if (span.localEnd !== OPEN && Math.max(queueOffset, min) >= end) {
    return { ...nothing, detour: 'nextSpan', nextBrokerGroup: span.to };
  }
  // A restored group may treat a span as open although it has ended.
  if (queueOffset > end && awaitsRejoin()) return { ...nothing, detour: 'wait' };
  // A broadcasting member's offset is confirmed only by a served pull. If it were redirected here, it would be sent
  // back before the gap again.
  if (queueOffset >= span.first || request.broadcaster !== undefined) return null;
  // After `moved`, a client would drop the messages of an earlier span that it has pulled and not yet consumed.
  return { ...nothing, outcome: 'passed', nextOffset: min, queueMin: min, queueEnd: end };
}

function spanOf(state: DerivedState, { epoch, queueId, topic }: PullRequest): OwnSpan | undefined {
  return state.layout(topic)?.queues[queueId]?.own.find((span) => span.epoch === epoch);
}

function shownAnswer(
  state: DerivedState,
  { topic, queueId }: PullRequest,
  span: typeof WHOLE_QUEUE,
  pulled: LocalPulled,
): Pulled {
  const { nextOffset, records } = pulled;
  // The topic may have been deleted during the read, and the offsets that clients see with it.
  if (records.length > 0) queueOf(state, { topic, queueId });
  const queue = state.shownQueue(topic, queueId);
  const within = (local: Local): ShownOffset => queue.shownIn(span, local);
  const { incarnation, log } = state.forks;
  const isAsStored = incarnation === 0 && span.first === span.localFirst;
  return {
    ...pulled,
    nextOffset: nextOffset < span.localFirst ? queue.shown(nextOffset) : within(nextOffset),
    queueMin: within(pulled.queueMin),
    queueEnd: within(pulled.queueEnd),
    records: isAsStored ? records : shownRecords(records, within, (local) => log.shown(local)),
  };
}

function nothingAt(queueOffset: ShownOffset): Pulled {
  const range = { queueMin: QueueOffset(0), queueEnd: queueOffset };
  return {
    kind: 'pulled',
    outcome: 'nothingNew',
    nextOffset: queueOffset,
    ...range,
    records: NOTHING,
  };
}

/** Changes a copy: the records may be the log's own memory. */
function shownRecords(
  records: Uint8Array,
  queueOffsetOf: (local: number) => number,
  physicalOffsetOf: (local: number) => number,
): Uint8Array {
  const copy = new Uint8Array(records);
  const view = viewOf(copy);
  for (let at = 0; at < copy.length; at += view.getUint32(at + TOTAL_SIZE_AT)) {
    const [queueAt, physicalAt] = [at + QUEUE_OFFSET_AT, at + PHYSICAL_OFFSET_AT];
    writeU64(view, queueAt, queueOffsetOf(readU64(view, queueAt)));
    writeU64(view, physicalAt, physicalOffsetOf(readU64(view, physicalAt)));
  }
  return copy;
}
