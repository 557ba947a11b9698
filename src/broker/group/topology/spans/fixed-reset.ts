/**
 * An offset reset in fixed queues. A queue's owner finds the target in the chain of spans, and has every broker group of
 * the chain apply it. The order gate makes the messages come in order again, whichever group is first.
 */

import { unreachable } from '../../../../base/assert.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { worded } from '../../../../protocol/failures/reasons.ts';
import { discardedCount } from '../../../../protocol/requests/discards.ts';
import type { WithIds } from '../../../../protocol/requests/item-ids.ts';
import { type ResetCounts, sumOfResets } from '../../../../protocol/requests/resets.ts';
import type { SpanResetRequest, SpanState } from '../../../../protocol/requests/span-order.ts';
import type { TopicLayout } from '../../../../protocol/topic-layout.ts';
import { spanReleaseOf } from '../../../../store/state/features/placement/span-releases.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type ResetOffsetRequest,
  type ResetTarget,
} from '../../../common/broker-api.ts';
import { RESET } from '../../../common/limits/pull.ts';
import { requireCaller } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { spanResetKey } from '../../core/leader/message-locks.ts';
import { requireSameItems } from '../../core/metadata/item-ids.ts';
import { linksBefore } from '../../core/metadata/span-links.ts';
import type { QueueOwnership } from '../../messaging/pull/queue-ownership.ts';
import { countQueues, countReset } from '../../messaging/pull/reset-counts.ts';
import {
  type Aim,
  afterOtherResets,
  aimsOf,
  applyReset,
  isCounted,
  isToEnd,
  type Plan,
  requireAsPlanned,
  requireKeepsLater,
  skips,
} from '../../messaging/pull/reset-offset.ts';
import { firstAmbiguous } from '../../messaging/pull/reused-offsets.ts';
import { requireLayout } from './span-states.ts';

type Lane = Readonly<Record<'group' | 'topic' | 'topicId', string>>;
type Part = SpanResetRequest['queues'][number];

interface ResetSpan extends SpanState, WithIds {
  readonly brokerGroup: string;
}

interface QueuePlan {
  readonly from: number;
  readonly part: Part;
  /** The broker groups that apply the reset first, and those that follow. */
  readonly waves: readonly [readonly string[], readonly string[]];
}

/**
 * Resets the queues that this broker group owns, and leaves out the others. It writes nothing if its caller has gone
 * before the first wave. After that it goes on, so that the spans of a queue agree.
 */
export async function resetFixed(
  context: GroupContext,
  layout: TopicLayout,
  request: ResetOffsetRequest,
  signal: AbortSignal,
): Promise<AnswerTo<ResetOffsetRequest>> {
  const { group, topic, to } = request;
  const lane = { group, topic, topicId: layout.placement.topicId };
  const aims = aimsOf(context.state, request);
  const queueIds = [...aims.keys()];
  return context.locks.withLock(`reset of ${group} ${topic}`, async () => {
    requireCaller(signal);
    const { queues: layouts } = requireLayout(context.state, lane);
    const leftOut = queueIds.flatMap((queueId) => {
      const queue = layouts[queueId];
      return queue?.open === null ? { queueId, owner: queue.owner } : [];
    });
    const chains = await chainsOf(context, lane, queueIds, to);
    requireCaller(signal);
    requireSameItems(context, request);
    const nowMs = context.time.nowMs();
    const moves = chains.map((chain) => moveOf(chain, aims));
    const toEnd = isToEnd(request, moves, nowMs);
    const plans = moves.map((move) => planOf(move, toEnd, nowMs));
    const skippedCounts = new Map<string, number>();
    const askSpans = (asked: readonly QueuePlan[], waves: readonly (0 | 1)[], dryRun?: true) => {
      const groupsOf = (plan: QueuePlan) => waves.flatMap((wave) => plan.waves[wave]);
      const calls = [...new Set(asked.flatMap(groupsOf))].map(async (brokerGroup) => {
        // Pass the limit only to a sole broker group. If one of several refused, the others would send it the reset
        // anyway.
        const skippedCountMax =
          skippedCounts.size === 1 ? skippedCounts.get(brokerGroup) : undefined;
        const answer = await ask(context, brokerGroup, {
          kind: 'spanReset',
          ...lane,
          queues: asked
            .filter((plan) => groupsOf(plan).includes(brokerGroup))
            .map(({ part }) => part),
          actor: request.actor,
          ids: chains.flat().find((span) => span.brokerGroup === brokerGroup)?.ids,
          ...(dryRun ? { dryRun } : { skippedCountMax }),
        });
        if (dryRun) skippedCounts.set(brokerGroup, skippedCountOf(answer.queues ?? []));
        return answer;
      });
      return Promise.all(calls);
    };
    const answers = isCounted(request) ? await askSpans(plans, [0, 1], true) : [];
    const counts = answers.flatMap((answer) => answer.queues ?? []);
    const countsOf = ({ queueId }: Part) =>
      sumOfResets(counts.filter((each) => each.queueId === queueId));
    const parts = plans.map(({ part }) => part);
    requireAsPlanned(request, parts, counts);
    if (request.confirmed && parts.some((part) => part.isSkipping))
      requireKeepsLater(context.state);
    requireCaller(signal);
    // Leave a queue alone if it has already finished everything before the target of a skip.
    const due = plans.filter(
      ({ from, part }) =>
        !part.isSkipping || from <= part.resetTo || discardedCount(countsOf(part)) > 0,
    );
    for (const wave of request.dryRun ? [] : ([0, 1] as const)) await askSpans(due, [wave]);
    const queues = plans.map((plan) => {
      const { queueId, resetEpoch } = plan.part;
      // A span that has begun meanwhile did not get the reset.
      if (requireLayout(context.state, lane).queues[queueId]?.open?.epoch !== resetEpoch)
        throw queueIsMoving(topic, queueId);
      return resultOf(plan, isCounted(request) ? countsOf(plan.part) : null);
    });
    return { kind: 'offsetReset', queues, leftOut: { queues: leftOut } };
  });
}

function resultOf({ from, part }: QueuePlan, counts: ResetCounts | null) {
  const { isSkipping, queueId, resetTo } = part;
  const to = QueueOffset(isSkipping ? Math.max(from, resetTo) : resetTo);
  return {
    queueId,
    from: QueueOffset(from),
    to,
    ...(counts && { plan: { ...counts, isSkipping } }),
  };
}

function skippedCountOf(counts: readonly ResetCounts[]): number {
  const sum = sumOfResets(counts);
  return discardedCount(sum) - sum.retriedCount;
}

/** The spans of each owned queue, oldest first. */
async function chainsOf(
  context: GroupContext,
  lane: Lane,
  queueIds: readonly number[],
  to: ResetTarget,
): Promise<readonly (readonly ResetSpan[])[]> {
  const { groupId, state } = context;
  const { queues } = requireLayout(state, lane);
  const holders = new Set<string>();
  const owned = queueIds.filter((queueId) => {
    const queue = queues[queueId];
    if (queue === undefined) return false;
    const isLeavingHere = queue.open === null && queue.spans.at(-1)?.brokerGroup === groupId;
    const links = queue.open === null ? [] : linksBefore(state, queue, queue.epoch);
    if (isLeavingHere || links === null) throw queueIsMoving(lane.topic, queueId);
    for (const { brokerGroup } of links) holders.add(brokerGroup);
    return queue.open !== null;
  });
  if (owned.length === 0) return [];
  const when = to.kind === 'time' && { atMs: to.atMs };
  const request = {
    kind: 'spanStates',
    ...lane,
    queueIds: owned,
    withPulling: true,
    ...when,
  } as const;
  const parts = [...holders.add(groupId)].map(async (brokerGroup) => {
    const { spans, ids } = await ask(context, brokerGroup, request);
    return spans.map((span) => ({ ...span, brokerGroup, ids }));
  });
  const spans = (await Promise.all(parts)).flat().sort((a, b) => a.epoch - b.epoch);
  return owned.map((queueId) => spans.filter((span) => span.queueId === queueId));
}

function queueIsMoving(topic: string, queueId: number): BrokerError {
  return brokerError('queueMoving', { queueId, topic });
}

function moveOf(chain: readonly ResetSpan[], aims: ReadonlyMap<number, Aim>) {
  const last = chain.at(-1)!; // the owner has a span
  const aim = aims.get(last.queueId)!; // only those queues were asked for
  const firstBy = (name: 'min' | 'nextOffset' | 'atTime'): number =>
    (chain.find((span) => span[name] < span.end) ?? last)[name];
  const to = offsetOf(aim.to, firstBy('min'), last.end, firstBy('atTime'));
  return { aim, chain, last, from: firstBy('nextOffset'), to, end: last.end };
}

function planOf(move: ReturnType<typeof moveOf>, toEnd: boolean, nowMs: number): QueuePlan {
  const { aim, chain, from, last, to: resetTo } = move;
  const isSkipping = skips(aim, move, toEnd);
  const resetId = Math.max(Math.floor(nowMs), ...chain.map((span) => span.resetId + 1));
  const isPulled = chain.some(({ pulling }) => pulling?.isPulled === true);
  // `current` is the only broker group that delivers now. In a rewind it must stop before an earlier span restarts. In
  // a skip it must hold the later spans back until they have skipped.
  const current = (chain.find(({ isFinished }) => !isFinished) ?? last).brokerGroup;
  const others = chain.map(({ brokerGroup }) => brokerGroup).filter((each) => each !== current);
  return {
    from,
    part: { queueId: last.queueId, resetId, resetEpoch: last.epoch, resetTo, isSkipping, isPulled },
    waves: isSkipping ? [others, [current]] : [[current], others],
  };
}

function offsetOf(target: ResetTarget, min: number, end: number, atTime: number): number {
  switch (target.kind) {
    case 'earliest':
      return min;
    case 'latest':
      return end;
    case 'offset':
      return Math.max(min, Math.min(target.offset, end));
    case 'time':
      return atTime;
    default:
      return unreachable(target);
  }
}

async function ask<R extends BrokerRequest>(
  context: GroupContext,
  brokerGroup: string,
  request: R,
): Promise<AnswerTo<R>> {
  try {
    return await context.brokerGroups().ask(brokerGroup, request, RESET.callMs);
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    // Clients would take `topicNotFound` to mean that this group has nothing to reset.
    const { message, reason } = worded('resetNeedsGroup', { brokerGroup, why: error });
    throw new BrokerError(error.code === 'topicNotFound' ? 'busy' : error.code, message, {
      reason,
    });
  }
}

/** Applies or counts this broker group's part of a reset. */
export async function resetSpans(
  context: GroupContext,
  ownership: QueueOwnership,
  request: SpanResetRequest,
  signal: AbortSignal,
): Promise<AnswerTo<SpanResetRequest>> {
  const { locks, metadata, state, wake } = context;
  const { group, topic } = request;
  requireLayout(state, request);
  if (request.dryRun) {
    const plan = localPlan(context, request, newParts(context, request));
    const counts = await countReset(context, plan, signal);
    const queues = plan.resets.map(({ queueId }, at) => ({ ...counts[at]!, queueId })); // one for each
    return { kind: 'spansReset', queues };
  }
  await metadata.groupForReceive(group);
  const apply = async (): Promise<void> => {
    const queues = newParts(context, request);
    if (queues.length === 0) return;
    const planNow = (): Plan => {
      requireCaller(signal);
      const plan = localPlan(context, request, queues);
      // A member may have sought back since the count.
      const { skippedCountMax: confirmedCount } = request;
      const count = confirmedCount === undefined ? 0 : skippedCountOf(countQueues(state, plan));
      if (confirmedCount !== undefined && count > confirmedCount)
        throw brokerError('discardsMore', { group, topic, count, confirmedCount });
      return plan;
    };
    await afterOtherResets(context, request, () => applyReset(context, ownership, planNow));
  };
  await locks.withLock(spanResetKey(group, topic), apply).finally(() => wake(group, topic));
  return { kind: 'spansReset' };
}

/** The parts for queues that have a span here, and have not had this reset. */
function newParts({ state }: GroupContext, request: SpanResetRequest): readonly Part[] {
  const { queues: layouts } = requireLayout(state, request);
  return [...new Map(request.queues.map((each) => [each.queueId, each])).values()].filter(
    ({ queueId, resetId }) =>
      (layouts[queueId]?.own.length ?? 0) > 0 &&
      resetId > spanReleaseOf(state.tables, request.group, request.topic, queueId).resetId,
  );
}

function localPlan(
  context: GroupContext,
  { actor, group, topic }: SpanResetRequest,
  queues: readonly Part[],
): Plan {
  const { state } = context;
  const resets = queues.map(({ isSkipping, queueId, resetTo }) => {
    const { min, next } = state.queueRange(topic, queueId);
    const local = state.shownQueue(topic, queueId).local(resetTo);
    const from = state.inFlightOf(group, topic, queueId).nextOffset;
    // Only a repeated reset moves forward without `isSkipping`. It may predate a restore, so it must not pass messages
    // at reused offsets.
    const toMax = isSkipping
      ? next
      : Math.max(from, firstAmbiguous(context, { group, topic, queueId }));
    return { queueId, from, to: QueueOffset(Math.max(min, Math.min(local, next, toMax))) };
  });
  const skipping = resets.filter(({ from, to }, at) => queues[at]?.isSkipping || to > from);
  const ends = new Map(skipping.map(({ queueId, to }) => [queueId, to]));
  const pulledElsewhere = queues.flatMap(({ isPulled, queueId }) => (isPulled ? queueId : []));
  const also = [{ kind: 'spanReset', group, topic, queues }] as const;
  return { group, topic, resets, ends, allUntilMs: null, also, pulledElsewhere, actor };
}
