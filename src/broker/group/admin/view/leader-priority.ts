import type { NodeId } from '../../../../base/units.ts';
import type { Membership } from '../../../../raft/membership.ts';

/**
 * A higher priority is preferred as leader; it is 0 outside the leader zones. The priority is derived, not stored, so it
 * also holds for members that join later. The Raft core, which does not know who is drained, does not act on it.
 */
export function priorityOf({ members, policy }: Membership, nodeId: NodeId): number {
  const member = members.find((one) => one.nodeId === nodeId);
  if (policy?.leaderZones === undefined) return member?.priority ?? 0;
  return policy.leaderZones.toReversed().indexOf(member?.zone ?? '') + 1;
}
