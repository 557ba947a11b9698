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
import { type AnswerTo, BrokerError, type BrokerRequest } from '../../../common/broker-api.ts';
import { checkGroupName, checkTopicName, liteHomeOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import {
  countAtChange,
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
import { expiringDiscards } from './expiry-discards.ts';

type Question = Omit<DiscardPlanRequest, 'kind'>;

export async function planDiscards(
  context: GroupContext,
  question: Question,
  call: ServeContext,
): Promise<DiscardPlan> {
  const { expiry, group, isLocal, topic } = question;
  if (group === undefined) checkTopicName(topic ?? '');
  else checkGroupName(group);
  const time = expiry && { atMs: Math.floor(context.time.nowMs()) };
  const { confirmed = { discards: [], ...time } } = question;
  const fixed = { expiry, group, topic, confirmed };
  const others = isLocal ? [] : await discardsElsewhere(context, fixed, call);
  return {
    ...confirmed,
    discards: [...others, ...(await discardsHere(context, fixed, call.signal))],
  };
}

/** Compares again with this broker group's present count. Propose in the turn in which it resolves. @throws BrokerError forbidden */
export type Recheck = () => Promise<void>;

/** Does nothing for a request without a plan. @throws BrokerError forbidden */
export async function requirePlanned(
  context: GroupContext,
  subject: DiscardSubject | null,
  confirmed: DiscardPlan | undefined,
  call: ServeContext,
): Promise<Recheck> {
  if (confirmed === undefined || subject === null) return async () => {};
  const question = { ...subject, confirmed };
  const others = await discardsElsewhere(context, question, call);
  const isOfTopic = subject.group === undefined && subject.expiry === undefined;
  return async () => {
    const own = await countAtChange(context.proposer, () =>
      discardsHere(context, question, call.signal),
    );
    requireConfirmed(
      [...others, ...own],
      confirmed.discards,
      isOfTopic ? 'topicHasMore' : 'discardsMore',
    );
  };
}

async function discardsElsewhere(context: GroupContext, question: Question, call: ServeContext) {
  const parts = await askOthers(context, { kind: 'discardPlan', ...question, isLocal: true }, call);
  return parts.flatMap((part) => part.discards);
}

/** @throws BrokerError if one of the other broker groups does not answer */
export function askOthers<R extends BrokerRequest>(
  context: GroupContext,
  request: R,
  { remainingMs, signal }: ServeContext,
): Promise<readonly AnswerTo<R>[]> {
  return mapBounded(otherBrokerGroups(context), GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
    try {
      // Use half the time, so that the caller is still waiting when it is told which broker group did not answer.
      return await context.brokerGroups().ask(brokerGroup, request, remainingMs / 2, signal);
    } catch (why) {
      if (!(why instanceof BrokerError)) throw why;
      throw brokerError('groupSilent', { brokerGroup, why });
    }
  });
}

export async function discardsHere(
  context: GroupContext,
  question: Question,
  signal?: AbortSignal,
) {
  const discards: Discard[] = [];
  const keep = (each: Discard | null) => {
    if (each !== null && (discardedCount(each) > 0 || each.beforeOffset !== undefined))
      discards.push(each);
  };
  await forEachInSlices(context.clock, localDiscards(context, question), keep, signal);
  return discards;
}

function* localDiscards(context: GroupContext, question: Question): Generator<Discard | null> {
  const { state } = context;
  const { confirmed, expiry, group, topic = '' } = question;
  if (expiry !== undefined)
    return yield* expiringDiscards(context, topic, expiry, confirmed?.atMs ?? context.time.nowMs());
  if (group === undefined) {
    for (const each of [topic, liteHomeOf(topic)]) yield* ofTopic(context, each);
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

function* ofTopic(context: GroupContext, topic: string): Generator<Discard> {
  const { groupId: brokerGroup, state } = context;
  const ends = endsOf(state, topic, () => false);
  for (const group of groupsConsuming(state, topic))
    yield discardOf(context, { group, topic }, ends);
  const found = state.tables.topics.get(topic);
  if (found === null) return;
  const kinds = [HOLD_KIND.delivery, HOLD_KIND.transaction, HOLD_KIND.parked];
  const heldCount = kinds.reduce((sum, kind) => sum + state.holds.count(topic, kind), 0);
  const waitingCount = unreadCountOf(state.tables, found);
  yield { brokerGroup, topic, group: '', ...NO_DISCARDS, waitingCount, heldCount };
}
