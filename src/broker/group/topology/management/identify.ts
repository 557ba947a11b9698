/** Answers which topics and consumer groups have these names now (ADR-32). */
import {
  IDENTIFIED_NAMES_MAX,
  type IdentifyRequest,
  type ItemId,
} from '../../../../protocol/requests/item-ids.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import type { ServeContext } from '../../core/leader/handlers.ts';
import { idsOf } from '../../core/metadata/item-ids.ts';

export async function identify(
  context: GroupContext,
  request: IdentifyRequest,
  { remainingMs, signal }: ServeContext,
): Promise<readonly ItemId[]> {
  const { topics, groups, withCatalogue } = request;
  if (topics.length + groups.length > IDENTIFIED_NAMES_MAX)
    throw new BrokerError('badRequest', `Ask for at most ${IDENTIFIED_NAMES_MAX} names at once.`);
  const own = [
    ...topics.flatMap((topic) => idsOf(context, { topic })),
    ...groups.flatMap((group) => idsOf(context, { group })),
  ];
  const { home, isHere } = context.catalogue;
  if (!withCatalogue || home === null || isHere) return own;
  // Ends before the caller's deadline, so that the caller learns that the catalogue is unreachable.
  const question = { ...request, withCatalogue: false };
  const { ids } = await context.brokerGroups().ask(home, question, remainingMs / 2, signal);
  return [...own, ...ids];
}
