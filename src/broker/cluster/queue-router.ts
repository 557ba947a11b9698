/**
 * Routes the requests that name a place in a fixed queue, or a message by its broker group's number. Classic clients
 * ask the nodes of a topic's home for all of its queues, and those nodes forward (ADR-23).
 */

import { concatBytes, viewOf } from '../../base/bytes.ts';
import { QueueOffset } from '../../base/units.ts';
import { traitsOf } from '../../protocol/requests/broker-requests.ts';
import { isFixed, type QueueLayout, type TopicLayout } from '../../protocol/topic-layout.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
  type CallContext,
  type FindByKeyRequest,
  type OffsetPutRequest,
  type QueueStats,
} from '../common/broker-api.ts';
import { layoutsOf } from '../common/drafts.ts';
import { formerNameRefusal, hasFormerName, holderOf } from '../common/former-names.ts';
import {
  groupNumbered,
  numberOf,
  withIssuerName,
  withIssuerNumber,
} from '../common/group-numbers.ts';
import { FOUND } from '../common/limits/queries.ts';
import { TOOLS_GROUP } from '../common/names.ts';
import type { Gateway } from './gateway.ts';
import { pullFixed } from './queue-pulls.ts';
import {
  type ChainOptions,
  type ChainSpan,
  chainsOf,
  consumerOffsetOf,
  firstUnfinished,
  followChain,
  groupsOfChains,
  hasPulledIn,
  isRetired,
  whole,
} from './span-chains.ts';

type RequestOfKind<Kind> = Extract<BrokerRequest, { readonly kind: Kind }>;

export interface QueueRouterOptions extends ChainOptions, Pick<Gateway, 'layout'> {
  /** Routes a request as its declaration says. */
  readonly usual: (request: BrokerRequest) => Promise<BrokerResponse>;
}

/** Whether `routeByQueue` takes the request. Cheap, since every request passes it. */
export function goesByQueue(own: Pick<Gateway, 'layout'>, request: BrokerRequest): boolean {
  return traitsOf(request).byQueue?.(request, (topic) => isFixed(own.layout(topic))) ?? false;
}

export async function routeByQueue(
  options: QueueRouterOptions,
  request: BrokerRequest,
  context: CallContext,
): Promise<BrokerResponse> {
  const { usual } = options;
  switch (request.kind) {
    case 'sendBack':
    case 'findByPlace': {
      const { groupNumber = 0, ...local } = request;
      return options.ask(groupNumbered(options, groupNumber), local, context);
    }
    case 'ack':
      return usual({
        ...request,
        handles: request.handles.map((each) => withIssuerName(options, each)),
      });
    case 'changeInvisible':
    case 'connectionLost':
      return usual({ ...request, handle: withIssuerName(options, request.handle) });
    case 'transactionEnd':
      return usual({ ...request, transactionId: withIssuerName(options, request.transactionId) });
    case 'receive': {
      const answer = await usual(request);
      if (answer.kind !== 'received') return answer;
      const messages = answer.messages.map((each) => ({
        ...each,
        handle: withIssuerNumber(options, each.handle),
      }));
      return { ...answer, messages };
    }
    default: {
      const topic = 'topic' in request ? request.topic : undefined;
      const layout = topic === undefined ? null : options.layout(topic);
      return (isFixed(layout) && routeInTopic(options, layout, request, context)) || usual(request);
    }
  }
}

/** null: this node's broker group answers, as it does for a queue that does not exist. */
function routeInTopic(
  options: ChainOptions,
  layout: TopicLayout,
  request: BrokerRequest,
  context: CallContext,
): Promise<BrokerResponse> | null {
  if ('brokerName' in request && request.brokerName !== undefined) {
    const { brokerName: _, ...unnamed } = request;
    if (!hasFormerName(options, layout, request, options.clock.wallMs()))
      return routeInTopic(options, layout, unnamed, context);
    // An error would also fail the locks of other topics in the client's request.
    if (request.kind !== 'queueLock') throw formerNameRefusal(request);
    return Promise.resolve({ kind: 'queuesLocked', queueIds: [] });
  }
  if (request.kind === 'queueProgress') return progress(options, layout, request, context);
  if (request.kind === 'findByKey') return findByKey(options, layout, request, context);
  if (request.kind === 'homeHost') return homeHost(options, layout, request, context);
  if (request.kind === 'queueLock') return options.ask(holderOf(options, layout), request, context);
  const queue = 'queueId' in request ? layout.queues[request.queueId ?? -1] : undefined;
  if (queue === undefined) return null;
  if (request.kind === 'pull') return pullFixed(options, layout, queue, request, context);
  if (request.kind === 'offsetGet') return offsetGet(options, layout, request, context);
  if (request.kind === 'offsetPut') return offsetPut(options, queue, request, context);
  return request.kind === 'offsetAtTime' ? offsetAtTime(options, layout, request, context) : null;
}

async function offsetGet(
  options: ChainOptions,
  layout: TopicLayout,
  request: RequestOfKind<'offsetGet'>,
  context: CallContext,
): Promise<BrokerResponse> {
  const { broadcaster, group, queueId } = request;
  if (broadcaster !== undefined) return options.ask(options.groupId, request, context);
  // The owner of a queue that has never moved must meet every member that learns an offset (pull/newcomers.ts).
  const queue = layout.queues[queueId];
  if (request.member !== undefined && queue?.epoch === 0)
    await options.ask(queue.spans[0]?.brokerGroup ?? options.groupId, request, context);
  const chains = await chainsOf(options, layout, { group, queueIds: [queueId] }, context);
  // Members that have pulled from a span have finished the earlier spans, so the owners of those need not answer.
  const begun = chains.spans.findLast(hasPulledIn);
  const isPassed = (brokerGroup: string): boolean => {
    const last = layout.queues[queueId]?.spans.findLast((span) => span.brokerGroup === brokerGroup);
    return last !== undefined && begun !== undefined && last.epoch < begun.epoch;
  };
  const chain = [...chains.silent.keys()].every(isPassed) ? chains.spans : whole(chains);
  const offset = consumerOffsetOf(chain);
  if (offset !== null) return { kind: 'offsetOfGroup', queueOffset: QueueOffset(offset) };
  // After a site failover, the owner must know that a member starts anew (pull/lost-starts.ts).
  const owner = queue?.spans.at(-1)?.brokerGroup ?? options.groupId;
  if (owner !== options.groupId) await options.ask(owner, request, context);
  return { ...(await options.ask(options.groupId, request, context)), queueOffset: null };
}

/**
 * Saves in the span that contains the offset first: if a reset overrules the offset there, the other spans must not
 * take it either. Later spans follow in order, because each may be released on the report of its predecessor.
 */
async function offsetPut(
  options: ChainOptions,
  queue: QueueLayout,
  request: OffsetPutRequest,
  context: CallContext,
): Promise<BrokerResponse> {
  const put = (brokerGroup: string) => options.ask(brokerGroup, request, context);
  const holder = queue.spans.findLast(({ first }) => first <= request.queueOffset)?.brokerGroup;
  const first = holder === undefined || isRetired(options, holder) ? null : await put(holder);
  if (first?.isOverruled === true)
    return { kind: 'offsetKept', ...(first.isFenced && { isFenced: true }) };
  const failures: BrokerError[] = [];
  const stopped: string[] = [];
  const visit = async (brokerGroup: string): Promise<readonly string[]> => {
    try {
      const kept = (brokerGroup === holder ? first : null) ?? (await put(brokerGroup));
      if (kept.isAhead === true) stopped.push(brokerGroup);
      return [kept.nextBrokerGroup ?? ''];
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      failures.push(error);
      return [];
    }
  };
  const visits = new Map<string, Promise<readonly string[]>>();
  let before = Promise.resolve<readonly string[]>([]);
  for (const { brokerGroup, first: offset } of queue.spans) {
    const isLater = offset > request.queueOffset && !isRetired(options, brokerGroup);
    if (!isLater || visits.has(brokerGroup)) continue;
    before = before.then(() => visit(brokerGroup));
    visits.set(brokerGroup, before);
  }
  const all = groupsOfChains(options, [queue]);
  await followChain(options, all, (brokerGroup) => visits.get(brokerGroup) ?? visit(brokerGroup));
  if (stopped.length > 0 && holder !== undefined && first !== null) {
    // The member never pulls from the span that fenced it, so leave a pending reset. That makes its next pull check the
    // chain.
    const { group, queueId, topic } = request;
    const reset = { kind: 'subscribe', group, topics: [topic], resetQueueIds: [queueId] } as const;
    await options.ask(holder, reset, context);
  }
  for (const failure of failures) throw failure;
  return { kind: 'offsetKept', ...(stopped.length > 0 && { isFenced: true }) };
}

async function offsetAtTime(
  options: ChainOptions,
  layout: TopicLayout,
  { atMs, queueId }: RequestOfKind<'offsetAtTime'>,
  context: CallContext,
): Promise<BrokerResponse> {
  const question = { group: TOOLS_GROUP, queueIds: [queueId], atMs };
  const chain = whole(await chainsOf(options, layout, question, context));
  return {
    kind: 'offsetOfTime',
    queueOffset: QueueOffset(firstUnfinished(chain, 'atTime')?.atTime ?? 0),
  };
}

async function progress(
  options: ChainOptions,
  layout: TopicLayout,
  { group }: RequestOfKind<'queueProgress'>,
  context: CallContext,
): Promise<BrokerResponse> {
  const queueIds = layout.queues.map((_, queueId) => queueId);
  const question = { group: group ?? TOOLS_GROUP, queueIds };
  const chains = queueIds.map((): ChainSpan[] => []);
  for (const span of whole(await chainsOf(options, layout, question, context))) {
    chains[span.queueId]?.push(span);
  }
  const queues = chains.map((chain, queueId) => statsOf(chain, queueId, group !== null));
  return { kind: 'queueProgress', queues, home: layout.placement.home };
}

function statsOf(chain: readonly ChainSpan[], queueId: number, hasGroup: boolean): QueueStats {
  const oldest = firstUnfinished(chain, 'min');
  const [minOffset, nextOffset] = [
    QueueOffset(oldest?.min ?? 0),
    QueueOffset(chain.at(-1)?.end ?? 0),
  ];
  // A broadcasting group has no offset, and tools would show the whole queue as its lag.
  const isBroadcasting = chain.some((span) => span.isBroadcasting);
  const saved = isBroadcasting ? nextOffset : (consumerOffsetOf(chain) ?? minOffset);
  const waiting = hasGroup ? chain.find(({ end }) => end > saved) : undefined;
  const consumed = hasGroup
    ? chain.findLast(({ min, end }) => min < Math.min(saved, end))
    : undefined;
  return {
    ...(oldest?.firstStoredMs && { firstStoredMs: oldest.firstStoredMs }),
    ...(waiting?.waitingStoredMs && { waitingStoredMs: waiting.waitingStoredMs }),
    queueId,
    minOffset,
    nextOffset,
    consumerOffset: QueueOffset(hasGroup ? saved : 0),
    lastStoredMs: chain.findLast(({ min, end }) => min < end)?.lastStoredMs ?? 0,
    consumedStoredMs: consumed?.consumedStoredMs ?? 0,
    hasMessage: hasGroup && chain.some(({ hasMessage }) => hasMessage),
  };
}

/** Asks one broker group after the other, so that the answer stays near the size of one group's. */
async function findByKey(
  options: ChainOptions,
  { queues }: TopicLayout,
  request: FindByKeyRequest,
  context: CallContext,
): Promise<BrokerResponse> {
  const parts: AnswerTo<FindByKeyRequest>[] = [];
  const groupNumbers: number[] = [];
  let sizeBytes = 0;
  for (const brokerGroup of groupsOfChains(options, queues).toReversed()) {
    if (sizeBytes > FOUND.sizeBytesMax) break;
    const part = await options.ask(brokerGroup, request, context);
    parts.push(part);
    const number = numberOf(options, brokerGroup);
    groupNumbers.push(...layoutsOf(viewOf(part.records)).map(() => number));
    sizeBytes += part.records.length;
  }
  const isUnconfirmed = parts.some((part) => part.isUnconfirmed === true);
  const records = concatBytes(parts.map((part) => part.records));
  return { kind: 'found', records, groupNumbers, ...(isUnconfirmed && { isUnconfirmed }) };
}

async function homeHost(
  options: ChainOptions,
  layout: TopicLayout,
  request: RequestOfKind<'homeHost'>,
  context: CallContext,
): Promise<BrokerResponse> {
  const [holder, { groupId }] = [holderOf(options, layout), options];
  const answer = await options.ask(holder, request, context);
  return holder === groupId ? answer : { ...answer, groupNumber: numberOf(options, groupId) };
}
