/**
 * Resets a consumer group's offsets in a topic. A reset backward makes the messages from the new offset on count as never
 * delivered, and leaves earlier ones alone. A reset forward, or to the end, skips all earlier messages, with their
 * deliveries and retries, and leaves later ones alone.
 */

import { unreachable } from '../../../../base/assert.ts';
import { type LocalOffset, QueueOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { sumOfDiscards } from '../../../../protocol/requests/discards.ts';
import type { ResetCounts } from '../../../../protocol/requests/resets.ts';
import type { DerivedState, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { QueueReset, ResetOffsetRequest, ResetTarget } from '../../../common/broker-api.ts';
import { RESET } from '../../../common/limits/pull.ts';
import { checkGroupName, checkTopicName, retryTopicOf } from '../../../common/names.ts';
import { requireCaller } from '../../../common/slices.ts';
import { requireConfirmed } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { FeatureNotYet } from '../../core/leader/proposer.ts';
import { firstStoredFrom, queueOf } from '../../core/messages/queues.ts';
import { groupNotFound, topicNotFound } from '../../core/metadata/metadata.ts';
import { type ResetPlan, writePosition } from './position-commands.ts';
import type { QueueOwnership } from './queue-ownership.ts';
import { countQueues, countReset } from './reset-counts.ts';
import { type Skip, skipRetries } from './skipped-retries.ts';

export type Plan = Skip & ResetPlan;

/** What a request asks of one queue. */
export interface Aim {
  readonly to: ResetTarget;
  /** Whether it skips even if the offset does not rise; null: that depends on the target. */
  readonly isSkipping: boolean | null;
}

interface Outcome {
  readonly plan: Plan;
  /** In the order of the plan's queues; empty if nobody has asked for them. */
  readonly counts: readonly ResetCounts[];
}

/**
 * The offsets of all queues move at once, or none.
 * @throws BrokerError groupNotFound, topicNotFound, badRequest, forbidden
 */
export async function resetOffset(
  context: GroupContext,
  ownership: QueueOwnership,
  request: ResetOffsetRequest,
  signal: AbortSignal,
): Promise<readonly QueueReset[]> {
  const { state } = context;
  const planNow = (): Plan => {
    // A late reset would skip or rewind what has happened since its command ended.
    requireCaller(signal);
    return planOf(context, request);
  };
  const count = async (plan: Plan) => (isCounted(request) ? countReset(context, plan, signal) : []);
  const run = async (): Promise<Outcome> => {
    const first = planNow();
    let outcome = { plan: first, counts: await count(first) };
    if (request.dryRun) return outcome;
    await applyReset(context, ownership, () => {
      outcome = recounted(state, planNow(), outcome.counts);
      const { counts, plan } = outcome;
      requireAsPlanned(request, plan.resets, counts);
      // Leave out queues that are already past the target. Saving their offset would only send members back to their
      // last save.
      const isAhead = ({ queueId, to }: QueueReset) =>
        plan.ends.has(queueId) && state.consumerOffset(plan.group, plan.topic, queueId) > to;
      const resets = plan.resets.filter((each) => !isAhead(each));
      if (resets.some(({ from, queueId, to }) => plan.ends.has(queueId) && from > to))
        requireKeepsLater(state);
      return { ...plan, resets };
    });
    return outcome;
  };
  const { counts, plan } = await (request.dryRun ? run() : afterOtherResets(context, request, run));
  return plan.resets.map(({ queueId, from, to }, at) => {
    const [queue, isSkipping] = [state.shownQueue(request.topic, queueId), plan.ends.has(queueId)];
    const [own, atMs] = [counts[at], plan.allUntilMs];
    return {
      queueId,
      from: queue.shown(from),
      to: queue.shown(isSkipping && from > to ? from : to),
      ...(own && { plan: { ...own, isSkipping, ...(atMs !== null && { atMs }) } }),
    };
  });
}

/** Counts the queues again. Reading the retries takes several turns, so their earlier counts stand. */
function recounted(state: DerivedState, plan: Plan, earlier: readonly ResetCounts[]): Outcome {
  if (earlier.length === 0) return { plan, counts: [] };
  const counts = countQueues(state, plan).map((each, at) => {
    const { retriedCount = 0, repeatCount = 0 } = earlier[at] ?? {};
    return { ...each, retriedCount, repeatCount };
  });
  return { plan, counts };
}

/** An earlier reset might otherwise skip the retries of messages that this one brings back. */
export function afterOtherResets<T>(
  { locks }: GroupContext,
  { group, topic }: Pick<Plan, 'group' | 'topic'>,
  act: () => Promise<T>,
): Promise<T> {
  return locks.withLock(`whole reset of ${group} in ${topic}`, act);
}

/** Call this within {@link afterOtherResets}. */
export async function applyReset(
  context: GroupContext,
  ownership: QueueOwnership,
  planNow: () => Plan,
): Promise<void> {
  // Retries are skipped first: once the offsets have moved, a repeated request could not tell that it skips messages.
  let plan = planNow();
  const { group, topic } = plan;
  if (context.state.topic(retryTopicOf(group)) !== null)
    await skipRetries(context, ownership, plan);
  const planAgain = (): Plan => {
    plan = planNow();
    return plan;
  };
  const intent = { kind: 'reset', plan: planAgain } as const;
  const { commands } = await writePosition(context, { group, topic }, intent);
  if (commands.length > 0) context.wake(group, topic);
  if (commands.some(({ kind }) => kind === 'queueReset')) context.wakePulls(topic);
  // This second pass covers the messages that members sent back meanwhile.
  await skipRetries(context, ownership, plan);
}

/**
 * Below this feature level, a skip would rewind a consumer group that is already past the target.
 * @throws FeatureNotYet
 */
export function requireKeepsLater({ featureLevel }: DerivedState): void {
  if (featureLevel < LEVEL_OF.plans) throw new FeatureNotYet();
}

export function isCounted({ confirmed, isPlan }: ResetOffsetRequest): boolean {
  return isPlan === true || confirmed !== undefined;
}

/** Compares the counts with what the operator has confirmed for these queues. @throws BrokerError forbidden */
export function requireAsPlanned(
  { confirmed, group, topic }: ResetOffsetRequest,
  queues: readonly Pick<QueueReset, 'queueId'>[],
  counts: readonly ResetCounts[],
): void {
  if (confirmed === undefined) return;
  const plans = new Map(confirmed.queues.map(({ queueId, plan }) => [queueId, plan]));
  const named = (parts: readonly ResetCounts[]) => [{ group, topic, ...sumOfDiscards(parts) }];
  requireConfirmed(named(counts), named(queues.flatMap(({ queueId }) => plans.get(queueId) ?? [])));
}

/** @throws BrokerError groupNotFound, topicNotFound, badRequest */
export function aimsOf(state: DerivedState, request: ResetOffsetRequest): ReadonlyMap<number, Aim> {
  const { confirmed, group, topic: name, queueId, to } = request;
  checkGroupName(group);
  checkTopicName(name);
  if (state.group(group) === null) throw groupNotFound(group);
  const topic = state.topic(name);
  if (topic === null) throw topicNotFound(name);
  if (confirmed === undefined)
    return new Map(queuesOf(topic, queueId, to).map((each) => [each, { to, isSkipping: null }]));
  return new Map(
    confirmed.queues.map(({ plan, queueId: each, to: offset }) => {
      queueOf(state, { topic: name, queueId: each });
      return [each, { to: { kind: 'offset', offset }, isSkipping: plan?.isSkipping === true }];
    }),
  );
}

/**
 * Whether the request asks to skip everything. RocketMQ's tools say so with a recent time; but a time that takes a queue
 * back asks for more messages, not fewer.
 */
export function isToEnd(
  request: ResetOffsetRequest,
  moves: readonly { readonly from: number; readonly to: number }[],
  nowMs: number,
): boolean {
  const { to } = request;
  if (to.kind !== 'time') return to.kind === 'latest';
  const sinceMs = isCounted(request) ? nowMs + 1 : nowMs - RESET.nowMsMax;
  return to.atMs >= sinceMs && moves.every((move) => move.to >= move.from);
}

export function skips(
  aim: Aim,
  move: Readonly<Record<'from' | 'to' | 'end', number>>,
  toEnd: boolean,
): boolean {
  const isNamedEnd = aim.to.kind === 'offset' && move.to === move.end;
  return move.to > move.from || (aim.isSkipping ?? (toEnd || isNamedEnd));
}

function planOf({ state, time }: GroupContext, request: ResetOffsetRequest): Plan {
  const { confirmed, group, topic: name } = request;
  const moves = [...aimsOf(state, request)].map(([queueId, aim]) => {
    const { nextOffset: from } = state.inFlightOf(group, name, queueId);
    const { next: end } = state.queueRange(name, queueId);
    return { aim, queueId, from, to: offsetOf(state, name, queueId, aim.to), end };
  });
  const nowMs = Math.floor(time.nowMs());
  const toEnd = isToEnd(request, moves, nowMs);
  const skipping = moves.filter((move) => skips(move.aim, move, toEnd));
  const ends = new Map(skipping.map((each) => [each.queueId, each.to]));
  const isWhole = toEnd && ends.size === state.topic(name)?.queueCount;
  const allUntilMs = confirmed ? (confirmed.queues[0]?.plan?.atMs ?? null) : isWhole ? nowMs : null;
  return { group, topic: name, resets: moves, ends, allUntilMs, also: [], actor: request.actor };
}

function queuesOf(
  { topic, queueCount }: TopicConfig,
  queueId: number | null,
  to: ResetTarget,
): readonly number[] {
  if (queueId === null) {
    if (to.kind === 'offset' && queueCount > 1) {
      throw brokerError('offsetWithoutQueue', { topic, queueCount });
    }
    return Array.from({ length: queueCount }, (_, each) => each);
  }
  if (queueId < queueCount) return [queueId];
  throw brokerError('noSuchQueue', { topic, queueId, queueIdMax: queueCount - 1 });
}

function offsetOf(
  state: DerivedState,
  topic: string,
  queueId: number,
  to: ResetTarget,
): LocalOffset {
  const { min, next } = state.queueRange(topic, queueId);
  switch (to.kind) {
    case 'earliest':
      return min;
    case 'latest':
      return next;
    case 'offset':
      return QueueOffset(
        Math.max(min, Math.min(state.shownQueue(topic, queueId).local(to.offset), next)),
      );
    case 'time':
      return firstStoredFrom(state, topic, queueId, to.atMs);
    default:
      return unreachable(to);
  }
}
