/** The members that are kept for the loss of a site. A member that still votes in a joint phase is not a standby yet. */
import type { NodeId } from '../base/units.ts';
import { isMember, isStandby, isVoter, type Member, type Membership } from './membership.ts';

export function standbysOf(membership: Membership): readonly Member[] {
  return membership.members.filter((each) => each.isStandby && !isVoter(membership, each.nodeId));
}

export function standsBy(membership: Membership, nodeId: NodeId): boolean {
  return isStandby(membership, nodeId) && !isVoter(membership, nodeId);
}

/** Whether clients may be sent to the node. A node that still copies the log does not know its role, and may be a standby. */
export function servesClients(membership: Membership, nodeId: NodeId): boolean {
  return isMember(membership, nodeId) && !standsBy(membership, nodeId);
}
