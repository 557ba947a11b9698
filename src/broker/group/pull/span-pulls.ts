/**
 * Serves a pull from one span of a fixed queue (ADR-23). The request and its answer have cluster offsets; the services
 * behind this file see local ones. Where a pull goes next is decided by the node that was asked (cluster/queue-pulls.ts).
 */
import { viewOf, writeU64 } from '../../../base/bytes.ts';
import { crc32 } from '../../../base/crc32.ts';
import { QueueOffset } from '../../../base/units.ts';
import { QUEUE_OFFSET_AT, TOTAL_SIZE_AT } from '../../../protocol/message/message-record.ts';
import { isFixed, type OwnSpan, type TopicLayout } from '../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { clusterOffsetOf, OPEN } from '../../../store/state/features/placement/own-spans.ts';
import type { AnswerTo, PullRequest } from '../../common/broker-api.ts';
import type { GroupContext } from '../context.ts';
import { queueOf } from '../messages/queues.ts';
import { mustResolveReset } from './pull-scan.ts';

type Pulled = AnswerTo<PullRequest>;
type Context = Pick<GroupContext, 'state' | 'awaitsRejoin'>;

const NOTHING = new Uint8Array(0);

/** @param serve answers in local offsets; a follower returns null if the leader must answer */
export function pullAtSpan<Other extends null = never>(
  context: Context,
  request: PullRequest,
  serve: (local: PullRequest) => Promise<Pulled | Other>,
): Promise<Pulled | Other> {
  const layout = context.state.layout(request.topic);
  if (isFixed(layout)) return pullFixed(context, layout, request, serve);
  if (request.epoch === undefined) return serve(request);
  // This group's copy of the catalogue is behind.
  return Promise.resolve({ ...nothingAt(request.queueOffset), detour: 'noSpan' });
}

async function pullFixed<Other extends null>(
  context: Context,
  layout: TopicLayout,
  request: PullRequest,
  serve: (local: PullRequest) => Promise<Pulled | Other>,
): Promise<Pulled | Other> {
  const { state } = context;
  const { queueId, queueOffset, topic } = request;
  queueOf(state, request);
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
  const from = QueueOffset(span.localFirst + queueOffset - span.first);
  // Each broker group has its own number for the topic, so a broadcasting member is given one that all of them know.
  const sharedNumber = crc32(Buffer.from(layout.placement.topicId));
  const numbered = request.topicNumber === sharedNumber && {
    topicNumber: state.topicNumber(topic),
  };
  const pulled = await serve({ ...asked, ...numbered, queueOffset: from });
  if (pulled === null) return pulled;
  const hasStayed = pulled.outcome === 'nothingNew' || pulled.outcome === 'moved';
  const after = hasStayed ? detourOf(context, asked) : null;
  if (after !== null) return after;
  const now = spanOf(state, asked) ?? span;
  const { nextOffset } = pulled;
  return {
    ...pulled,
    nextOffset:
      nextOffset < now.localFirst
        ? QueueOffset(clusterOffsetOf(own, nextOffset))
        : within(now, nextOffset),
    queueMin: within(now, pulled.queueMin),
    queueEnd: within(now, pulled.queueEnd),
    ...(pulled.topicNumber !== undefined && { topicNumber: sharedNumber }),
    records: shifted(pulled.records, span.first - span.localFirst),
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
  const [min, end] = [within(span, range.min), within(span, range.next)];
  if (span.localEnd !== OPEN && Math.max(queueOffset, min) >= end) {
    return { ...nothing, detour: 'nextSpan', nextBrokerGroup: span.to };
  }
  // A restored group may take a span for open that has ended.
  if (queueOffset > end && awaitsRejoin()) return { ...nothing, detour: 'wait' };
  if (queueOffset >= span.first) return null;
  return { ...nothing, outcome: 'moved', nextOffset: min, queueMin: min, queueEnd: end };
}

function spanOf(state: DerivedState, { epoch, queueId, topic }: PullRequest): OwnSpan | undefined {
  return state.layout(topic)?.queues[queueId]?.own.find((span) => span.epoch === epoch);
}

/** The cluster offset of a local one, or the nearest end of the span. */
function within({ first, localFirst, localEnd }: OwnSpan, local: number): QueueOffset {
  return QueueOffset(first + Math.max(0, Math.min(local, localEnd) - localFirst));
}

function nothingAt(queueOffset: QueueOffset): Pulled {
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
function shifted(records: Uint8Array, by: number): Uint8Array {
  if (by === 0) return records;
  const copy = new Uint8Array(records);
  const view = viewOf(copy);
  for (let at = 0; at < copy.length; at += view.getUint32(at + TOTAL_SIZE_AT)) {
    const local = Number(view.getBigUint64(at + QUEUE_OFFSET_AT));
    writeU64(view, at + QUEUE_OFFSET_AT, local + by);
  }
  return copy;
}
