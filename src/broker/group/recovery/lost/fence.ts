/** What each surviving broker group does when others are declared lost. */

import { BROKER_GROUP_NAME } from '../../../../base/broker-group-name.ts';
import { ACCOUNT_LIMITS } from '../../../../protocol/requests/account.ts';
import type { LossFenceRequest } from '../../../../protocol/requests/lost-groups.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { histories, partsOf } from '../../../../store/state/features/placement/histories.ts';
import { lostGroups, readingOf } from '../../../../store/state/features/placement/lost-groups.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { LOST_GROUPS } from './limits.ts';

/** @throws BrokerError badRequest */
export function checkLost({ groupId }: GroupContext, names: readonly string[], actor = ''): void {
  const { declaredMax } = LOST_GROUPS;
  const areOthers = names.every((name) => BROKER_GROUP_NAME.test(name) && name !== groupId);
  const isBounded = names.length <= declaredMax && actor.length <= ACCOUNT_LIMITS.actorLengthMax;
  if (names.length > 0 && areOthers && isBounded && new Set(names).size === names.length) return;
  const message = `Name 1 to ${declaredMax} broker groups other than ${groupId}, each once.`;
  throw new BrokerError('badRequest', message);
}

export async function fence(
  context: GroupContext,
  { losses, home }: LossFenceRequest,
): Promise<AnswerTo<LossFenceRequest>> {
  const { awaitsRejoin, catalogue, proposer, state } = context;
  for (const { actor, brokerGroup } of losses) checkLost(context, [brokerGroup], actor);
  checkLost(
    context,
    losses.map(({ brokerGroup }) => brokerGroup),
  );
  const records = losses.map((each) =>
    commandRecord({ kind: 'lossPut', ...each, isSettled: false }),
  );
  const term = proposer.requireTerm();
  await proposer.propose(term, records);
  // The second proposal is a barrier: it follows every seal and adoption that was decided before the first was applied.
  await proposer.propose(term, records);
  await catalogue.leaveLostHome(home);
  return {
    kind: 'lossFenced',
    incarnationMax: incarnationMaxOf(state),
    awaitsRejoin: awaitsRejoin(),
  };
}

/** A failover is announced to the broker groups that exist at the time. Later ones learn of it when they read the counts. */
function incarnationMaxOf(state: DerivedState): number {
  const listed = [...state.rows(brokerGroups).rows()];
  return Math.max(
    incarnationOf(state.appliedTerm),
    ...[...state.rows(histories).rows()].map(({ clusterId }) => partsOf(clusterId).incarnation),
    ...[...state.rows(lostGroups).rows()].map(({ incarnationMax }) => incarnationMax),
    ...listed.map(({ brokerGroup }) => readingOf(state.tables, brokerGroup)?.incarnation ?? 0),
  );
}
