import type { NodeId } from '../../../../base/units.ts';
import type { Membership } from '../../../../raft/membership.ts';

/**
 * Higher is preferred as leader; 0 outside the leader zones. It is derived and not stored, so it holds for members that
 * join later, and the Raft core, which does not know who is drained, does not act on it.
 */
export function priorityOf({ members, policy }: Membership, nodeId: NodeId): number {
  const member = members.find((one) => one.nodeId === nodeId);
  if (policy?.leaderZones === undefined) return member?.priority ?? 0;
  return policy.leaderZones.toReversed().indexOf(member?.zone ?? '') + 1;
}
