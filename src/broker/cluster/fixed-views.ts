/** Answers for a whole fixed topic when a client asks one node and names no broker group, as mqadmin does. */

import { assert } from '../../base/assert.ts';
import { QueueOffset } from '../../base/units.ts';
import { askEvery } from '../../client/every-group.ts';
import { withIds } from '../../client/with-ids.ts';
import type { Clock } from '../../io/clock.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { traitsOf } from '../../protocol/requests/broker-requests.ts';
import { idsIn } from '../../protocol/requests/item-ids.ts';
import { isFixed, type TopicLayout } from '../../protocol/topic-layout.ts';
import type {
  AnswerTo,
  BrokerRequest,
  BrokerResponse,
  CallContext,
  MessageBrowseRequest,
  ResetOffsetRequest,
} from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';
import { type HolderOptions, holdersOf, ownersOf } from './holders.ts';

export interface FixedViewOptions extends HolderOptions {
  readonly clock: Clock;
  ask<R extends BrokerRequest>(group: string, request: R, call: CallContext): Promise<AnswerTo<R>>;
}

type DescribeRequest = Extract<BrokerRequest, { kind: 'topicDescribe' }>;

interface View {
  /** A method, so that each view can take only the request that declares it. */
  answer(
    options: FixedViewOptions,
    layout: TopicLayout,
    request: BrokerRequest,
    context: CallContext,
  ): Promise<BrokerResponse>;
}

const VIEWS = { describe, reset, browse };

/** @returns null for other requests and topics */
export function fixedView(
  options: FixedViewOptions,
  request: BrokerRequest,
  context: CallContext,
): Promise<BrokerResponse> | null {
  const name = traitsOf(request).fixedView;
  if (name === undefined) return null;
  assert('topic' in request, 'a view names its topic');
  assert(typeof request.topic === 'string', 'the topic of a view is a text');
  const layout = options.layout(request.topic);
  const answer: View['answer'] = VIEWS[name];
  return isFixed(layout) ? answer(options, layout, request, context) : null;
}

/** Leaves out the queues whose owner does not answer, since their end is unknown. */
async function describe(
  options: FixedViewOptions,
  { queues }: TopicLayout,
  request: DescribeRequest,
  context: CallContext,
): Promise<BrokerResponse> {
  const { clock, groupId } = options;
  const untilMs = clock.monotonicMs() + OTHER_GROUPS.partCallMs;
  const deadlineAtMonotonicMs = Math.min(context.deadlineAtMonotonicMs, untilMs);
  const brief = { signal: context.signal, deadlineAtMonotonicMs };
  const silent = new Set<string>();
  const answer = await askEvery(
    [...new Set([groupId, ...holdersOf(options, queues)])],
    request,
    (group) => options.ask(group, request, group === groupId ? context : brief),
    (group) => silent.add(group),
  );
  const known = answer.topic.queues.filter(({ fixed }) => !silent.has(fixed?.owner ?? ''));
  return { ...answer, topic: { ...answer.topic, queues: known } };
}

/** Each owner resets its queues in all their spans. */
async function reset(
  options: FixedViewOptions,
  layout: TopicLayout,
  request: ResetOffsetRequest,
  context: CallContext,
): Promise<BrokerResponse> {
  const { queueId, topic } = request;
  const queues = layout.queues.filter((_, each) => queueId === null || each === queueId);
  if (queues.length === 0) return options.ask(options.groupId, request, context);
  const owners = [...ownersOf(options.groupId, queues)];
  const resetIn = async (owner: string) => {
    const named = await withIds(request, (question) => options.ask(owner, question, context));
    return options.ask(owner, named, context);
  };
  const parts = await Promise.all(owners.map(resetIn));
  const done = parts.flatMap((part) => part.queues).sort((a, b) => a.queueId - b.queueId);
  const isEachOnce = new Set(done.map((each) => each.queueId)).size === done.length;
  if (isEachOnce && done.length === queues.length)
    return { kind: 'offsetReset', queues: done, home: layout.placement.home, ...idsIn(parts) };
  throw brokerError('queuesMoving', { topic });
}

/** A page ends where the messages of another broker group begin. */
async function browse(
  options: FixedViewOptions,
  layout: TopicLayout,
  request: MessageBrowseRequest,
  context: CallContext,
): Promise<BrokerResponse> {
  const queue = layout.queues[request.queueId];
  if (queue === undefined) return options.ask(options.groupId, request, context);
  const spans = queue.spans.filter(
    (_, at) => (queue.spans[at + 1]?.first ?? Infinity) > request.queueOffset,
  );
  const holders = holdersOf(options, [{ ...queue, spans }]);
  const parts = await Promise.all(holders.map((group) => options.ask(group, request, context)));
  const startOf = ({ messages }: (typeof parts)[number]): number =>
    messages[0]?.queueOffset ?? Number.MAX_SAFE_INTEGER;
  const [first, second] = parts.toSorted((a, b) => startOf(a) - startOf(b) || b.next - a.next);
  if (first === undefined) return options.ask(options.groupId, request, context);
  const next = QueueOffset(Math.min(first.next, second === undefined ? Infinity : startOf(second)));
  return { ...first, messages: first.messages.filter((each) => each.queueOffset < next), next };
}
