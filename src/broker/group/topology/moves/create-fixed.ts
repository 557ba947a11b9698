/** Places the queues of a new fixed topic. */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { isReservedKind } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { JOIN_LOCK } from '../catalogue/admissions.ts';
import { openPlacement } from '../catalogue/items.ts';
import { isChosenForDeadLetters } from '../catalogue/overrides.ts';
import { MOVES } from './limits.ts';
import { askMembers, fitGroups, membersOf } from './survey.ts';

/** @throws BrokerError if the topic cannot be created as a fixed one */
export function checkFixedCreation({ state }: GroupContext, topic: string): void {
  if (isReservedKind(topic)) {
    throw brokerError('systemTopicFixed', { topic });
  }
  // A dead-letter topic is created only with its first letter.
  if (state.topic(topic) === null && isChosenForDeadLetters(state, topic))
    throw brokerError('deadLetterTopicFixed', { topic });
  if (state.topic(topic) !== null && !state.layout(topic)?.placement.fixedCount)
    throw existsSpread(topic);
}

/**
 * Runs `create` while no other broker group can use the name (catalogue/reservations.ts). The caller holds the topic's
 * lock, and proposes in the term in which it called: the reservations end with either.
 *
 * @param create gets the broker groups that take the queues in turn
 * @throws BrokerError
 */
export async function withReservedName<T>(
  context: GroupContext,
  topic: string,
  create: (owners: readonly string[]) => Promise<T>,
): Promise<T> {
  const members = membersOf(context);
  await mapBounded(members, GROUPS_AT_ONCE_MAX, (each) => reserveIn(context, each, topic));
  const owners = await ownersOfNew(context, topic);
  // A later member finds the topic in its first copy of the catalogue.
  return context.locks.withLock(JOIN_LOCK, async () => {
    if (membersOf(context).every((each) => members.includes(each))) return create(owners);
    throw brokerError('joinedDuringCreation', { topic });
  });
}

async function reserveIn(context: GroupContext, brokerGroup: string, topic: string): Promise<void> {
  const { brokerGroups, groupId } = context;
  if (brokerGroup === groupId) return;
  try {
    const request = { kind: 'topicReserve', topic } as const;
    if ((await brokerGroups().ask(brokerGroup, request, MOVES.callMs)).isFree) return;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    throw brokerError('nameNotReserved', { topic, brokerGroup, why: error });
  }
  throw existsSpread(topic);
}

async function ownersOfNew(context: GroupContext, topic: string): Promise<readonly string[]> {
  if (membersOf(context).length === 1) return [context.groupId];
  const request = { kind: 'topicHoldings', topics: [topic], withBacklog: false } as const;
  const survey = await askMembers(context, request);
  // A group's copy of the catalogue can still list a fixed topic that was deleted.
  const hasSpread = [...survey.heard.values()].some(
    ({ holdings }) => holdings[0]?.topicId === '' && holdings[0].isUsed,
  );
  if (hasSpread) throw existsSpread(topic);
  const fit = fitGroups(context, survey);
  if (fit.length === 0) {
    throw brokerError('noGroupForQueue');
  }
  // Idle groups rotate, so that many small topics do not all go to the first.
  const idle = fit.filter((group) => survey.heard.get(group)?.perMinute === 0);
  const rotation = context.state.topicCount() % Math.max(1, idle.length);
  return [...idle.slice(rotation), ...idle.slice(0, rotation), ...fit.slice(idle.length)];
}

/** @param owners take the queues in turn; the first gives its name to classic clients */
export function fixedPlacement(
  { groupId, replica, state, time }: GroupContext,
  topic: string,
  fixedCount: number,
  owners: readonly string[],
): Extract<Command, { kind: 'placementPut' }> {
  const ownerOf = (queueId: number): string => owners[queueId % owners.length] ?? groupId;
  return {
    kind: 'placementPut',
    ...openPlacement(topic),
    // The time distinguishes this topic from one that a restored log has forgotten. `beganAfterFixing` reads it.
    topicId: `${replica.leadership()?.term}.${state.appliedIndex}.${time.nowMs()}`,
    fixedCount,
    home: ownerOf(0),
    spans: Array.from({ length: fixedCount }, (_, queueId) => {
      return { queueId, epoch: 0, brokerGroup: ownerOf(queueId), first: 0 };
    }),
    here: groupId,
  };
}

function existsSpread(topic: string): BrokerError {
  return brokerError('topicNotFixed', { topic });
}
