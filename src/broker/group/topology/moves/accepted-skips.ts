/**
 * Some clients do not say under which broker name they know a queue. A conversion or a retirement waits while they pull,
 * but cannot tell a stopped client from a paused one with an offset in memory. So the operator must confirm each such
 * consumer group. The broker group that it pulled from records the confirmation as a trait of the reader.
 */
import type { SkipsAcceptRequest } from '../../../../protocol/requests/moves.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import { readers } from '../../../../store/state/tables/consumers/reader-tables.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { checkGroupName } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { MOVES } from './limits.ts';
import { askMembers, pagesOf } from './survey.ts';

/** @throws BrokerError badRequest */
function checkGroups(groups: readonly string[]): void {
  if (groups.length > MOVES.movesMax)
    throw new BrokerError('badRequest', `Name ${MOVES.movesMax} consumer groups at most.`);
  for (const group of groups) checkGroupName(group);
}

/** Runs at the catalogue's leader. A silent broker group misses the acceptance, and keeps reporting the consumer groups. */
export async function tellAcceptance(
  context: GroupContext,
  { groups, retiring, topics }: Omit<SkipsAcceptRequest, 'kind'>,
): Promise<void> {
  checkGroups(groups);
  for (const page of topics.length === 0 ? [[]] : pagesOf(topics))
    await askMembers(context, { kind: 'skipsAccept', groups, retiring, topics: page });
}

export async function recordAcceptance(
  { groupId, state, subscribers }: GroupContext,
  { groups, retiring, topics }: SkipsAcceptRequest,
): Promise<void> {
  checkGroups(groups);
  const converted = new Set(topics);
  for (const group of groups) {
    for (const { clientId, topic, traits } of [...state.rows(readers).rows({ group })]) {
      const accept = (added: number) =>
        subscribers.noteReader({ group, topic, clientId, traits: added });
      if (converted.has(topic) && (traits & TRAIT.grpcPull) !== 0)
        await accept(TRAIT.skipsAtConversion);
      if (retiring === groupId && (traits & TRAIT.namelessPull) !== 0)
        await accept(TRAIT.namelessPull | TRAIT.skipsAtRetirement);
    }
  }
}
