/** The members whose committed entries the broker group lacks, until their messages are stored again. */
import type { NodeId } from '../../../../base/units.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { strandedMembers } from '../../../../store/state/features/reconcile/stranded-members.ts';
import type { Answers } from './survey.ts';

export interface StrandedMember {
  readonly nodeId: NodeId;
  readonly directory: string;
}

/** @param answers add the members that are not recorded yet */
export function strandedOf(
  replica: Pick<Replica, 'state' | 'status'>,
  answers: Answers = new Map(),
): readonly StrandedMember[] {
  const rows = replica.state.rows(strandedMembers);
  return replica.status().membership.membership.members.flatMap(({ nodeId }) => {
    const row = rows.get({ nodeId });
    if (row !== null) return row.isSettled ? [] : { nodeId, directory: row.directory };
    const health = answers.get(nodeId)?.health;
    return health?.isStranded ? { nodeId, directory: health.directory ?? '' } : [];
  });
}
