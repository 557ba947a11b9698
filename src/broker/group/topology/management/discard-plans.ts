/**
 * What a deletion or a shorter retention discards in the whole cluster. A change reaches the other broker groups through
 * the catalogue, which cannot refuse it, so all of them are counted before it begins.
 */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  type Discard,
  type DiscardPlan,
  type DiscardPlanRequest,
  type DiscardSubject,
  discardedCount,
  NO_DISCARDS,
} from '../../../../protocol/requests/discards.ts';
import { unreadCountOf } from '../../../../store/state/features/account/unconsumed-removals.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { checkGroupName, checkTopicName, liteHomeOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import {
  discardOf,
  discardOfLeaving,
  endsOf,
  requireConfirmed,
} from '../../core/consume/discards.ts';
import { type GroupContext, otherBrokerGroups } from '../../core/context.ts';
import type { ServeContext } from '../../core/leader/handlers.ts';
import {
  groupsConsuming,
  ownTopicsOf,
  topicsConsumedBy,
} from '../../core/metadata/group-topics.ts';

type Question = Omit<DiscardPlanRequest, 'kind'>;

export async function planDiscards(
  context: GroupContext,
  question: Question,
  { remainingMs, signal }: ServeContext,
): Promise<DiscardPlan> {
  const { group, isLocal, maxRetentionMs, topic } = question;
  if (group === undefined) checkTopicName(topic ?? '');
  else checkGroupName(group);
  const age = maxRetentionMs && {
    storedBeforeMs: Math.max(0, Math.floor(context.time.nowMs()) - maxRetentionMs),
  };
  const { confirmed = { discards: [], ...age } } = question;
  const request = { kind: 'discardPlan', group, topic, confirmed, isLocal: true } as const;
  const others = isLocal ? [] : otherBrokerGroups(context);
  const parts = await mapBounded(others, GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
    try {
      // The caller must still be there to hear which group is missing.
      return await context.brokerGroups().ask(brokerGroup, request, remainingMs / 2, signal);
    } catch (why) {
      if (!(why instanceof BrokerError)) throw why;
      throw brokerError('groupSilent', { brokerGroup, why });
    }
  });
  const discards = parts.flatMap((part) => part.discards);
  const keep = (each: Discard) => {
    if (discardedCount(each) > 0 || each.beforeOffset !== undefined) discards.push(each);
  };
  await forEachInSlices(context.clock, localDiscards(context, request), keep, signal);
  return { ...confirmed, discards };
}

/** Does nothing for a request without a plan. @throws BrokerError forbidden */
export async function requirePlanned(
  context: GroupContext,
  subject: DiscardSubject,
  confirmed: DiscardPlan | undefined,
  call: ServeContext,
): Promise<void> {
  if (confirmed === undefined) return;
  const { discards } = await planDiscards(context, { ...subject, confirmed }, call);
  const isOfTopic = subject.group === undefined && confirmed.storedBeforeMs === undefined;
  requireConfirmed(discards, confirmed.discards, isOfTopic ? 'topicHasMore' : 'discardsMore');
}

function* localDiscards(context: GroupContext, question: Question): Generator<Discard> {
  const { state } = context;
  const { confirmed, group, topic = '' } = question;
  if (group === undefined) {
    for (const each of [topic, liteHomeOf(topic)])
      yield* ofTopic(context, each, confirmed?.storedBeforeMs);
    return;
  }
  if (state.group(group) === null) return;
  const own = ownTopicsOf(state, group);
  for (const each of own) yield* ofTopic(context, each);
  for (const each of topicsConsumedBy(state, group)) {
    if (!own.includes(each))
      yield discardOfLeaving(context, { group, topic: each }, confirmed?.discards);
  }
}

/** @param storedBeforeMs absent: the topic is deleted */
function* ofTopic(
  context: GroupContext,
  topic: string,
  storedBeforeMs?: number,
): Generator<Discard> {
  const { groupId: brokerGroup, state } = context;
  const ends = endsOf(
    state,
    topic,
    (unit) => unit.storeTimestampMs >= (storedBeforeMs ?? Infinity),
  );
  for (const group of groupsConsuming(state, topic))
    yield discardOf(context, { group, topic }, ends);
  const found = state.tables.topics.get(topic);
  if (found === null || storedBeforeMs !== undefined) return;
  const kinds = [HOLD_KIND.delivery, HOLD_KIND.transaction, HOLD_KIND.parked];
  const heldCount = kinds.reduce((sum, kind) => sum + state.holds.count(topic, kind), 0);
  const waitingCount = unreadCountOf(state.tables, found);
  yield { brokerGroup, topic, group: '', ...NO_DISCARDS, waitingCount, heldCount };
}
