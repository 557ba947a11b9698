/**
 * Resets a consumer group's offsets in a topic. Messages from the new offset on count as never delivered. A reset
 * forward, or to the present, skips all earlier messages, with their in-flight deliveries and retries. A reset backward
 * leaves those alone: the operator asks for more messages, not fewer.
 */

import { unreachable } from '../../../../base/assert.ts';
import { type LocalOffset, QueueOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { DerivedState, TopicConfig } from '../../../../store/state/derived-state.ts';
import type { QueueReset, ResetOffsetRequest, ResetTarget } from '../../../common/broker-api.ts';
import { RESET } from '../../../common/limits/pull.ts';
import { checkGroupName, checkTopicName, retryTopicOf } from '../../../common/names.ts';
import { requireCaller } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { firstStoredFrom } from '../../core/messages/queues.ts';
import { groupNotFound, topicNotFound } from '../../core/metadata/metadata.ts';
import { type ResetPlan, writePosition } from './position-commands.ts';
import type { QueueOwnership } from './queue-ownership.ts';
import { type Skip, skipRetries } from './skipped-retries.ts';

type Plan = Skip & ResetPlan;

/**
 * The offsets of all queues move at once, or none.
 * @throws BrokerError groupNotFound, topicNotFound, badRequest
 */
export async function resetOffset(
  context: GroupContext,
  ownership: QueueOwnership,
  request: ResetOffsetRequest,
  signal: AbortSignal,
): Promise<readonly QueueReset[]> {
  const planNow = (): Plan => {
    // A late reset would skip or rewind what has happened since its command ended.
    requireCaller(signal);
    return planOf(context, request);
  };
  const resets = request.dryRun
    ? planNow().resets
    : await applyReset(context, ownership, request, planNow);
  return resets.map(({ queueId, from, to }) => {
    const queue = context.state.shownQueue(request.topic, queueId);
    return { queueId, from: queue.shown(from), to: queue.shown(to) };
  });
}

/** Waits for an earlier reset, which might otherwise skip the retries of messages that this one brings back. */
export function applyReset(
  context: GroupContext,
  ownership: QueueOwnership,
  { group, topic }: Pick<Plan, 'group' | 'topic'>,
  planNow: () => Plan,
): Promise<readonly QueueReset[]> {
  return context.locks.withLock(`whole reset of ${group} in ${topic}`, async () => {
    // Retries are skipped first: once the offsets have moved, a repeated request could not tell that it skips messages.
    let plan = planNow();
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
    return plan.resets;
  });
}

/** @throws BrokerError groupNotFound, topicNotFound, badRequest */
export function queuesToReset(
  state: DerivedState,
  { group, topic: name, queueId, to }: ResetOffsetRequest,
): readonly number[] {
  checkGroupName(group);
  checkTopicName(name);
  if (state.group(group) === null) throw groupNotFound(group);
  const topic = state.topic(name);
  if (topic === null) throw topicNotFound(name);
  return queuesOf(topic, queueId, to);
}

export function isNow(to: ResetTarget, nowMs: number): boolean {
  return to.kind === 'latest' || (to.kind === 'time' && to.atMs >= nowMs - RESET.nowMsMax);
}

function planOf({ state, time }: GroupContext, request: ResetOffsetRequest): Plan {
  const { group, topic: name, to } = request;
  const resets = queuesToReset(state, request).map((each): QueueReset => {
    const { nextOffset: from } = state.inFlightOf(group, name, each);
    return { queueId: each, from, to: offsetOf(state, name, each, to) };
  });
  const nowMs = time.nowMs();
  const skipping = resets.filter((each) => {
    const isEnd = to.kind === 'offset' && each.to === state.queueRange(name, each.queueId).next;
    return isNow(to, nowMs) || isEnd || each.to > each.from;
  });
  const ends = new Map(skipping.map((each) => [each.queueId, each.to]));
  const allUntilMs = isNow(to, nowMs) && ends.size === state.topic(name)?.queueCount ? nowMs : null;
  return { group, topic: name, resets, ends, allUntilMs, also: [], actor: request.actor };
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
