/** The nodes of this broker group that gRPC routes may name. */
import type { NodeId } from '../../base/units.ts';
import { servesClients } from '../../raft/standbys.ts';
import type { Replica } from '../../replica/replica.ts';
import { servingPeersOf } from '../../replica/replica-status.ts';
import type { LiveNode } from '../common/broker-api.ts';
import { isToldToLeave } from '../common/routable-nodes.ts';

/**
 * A standby names itself only if it reaches no other node that serves, since clients reject an empty route.
 * @param staleNodeIds they cannot authorize, and are avoided like nodes that leave
 */
export function liveNodesOf(
  replica: Replica,
  own: Omit<LiveNode, 'nodeId'>,
  staleNodeIds: readonly NodeId[] = [],
): readonly LiveNode[] {
  const status = replica.status();
  const { nodeId: self, membership } = status;
  const others = servingPeersOf(status).flatMap(({ nodeId, isReachable, addresses }) => {
    if (!isReachable || addresses === null || nodeId === self) return [];
    const isLeaving = isToldToLeave(replica.state.admin, nodeId) || staleNodeIds.includes(nodeId);
    return [{ nodeId, grpcAddress: addresses.grpc, isLeaving }];
  });
  const isNamed = servesClients(membership.membership, self);
  const nodes = isNamed || others.length === 0 ? [{ nodeId: self, ...own }, ...others] : others;
  const leader = replica.leader();
  return nodes.map((node) => (node.nodeId === leader ? { ...node, isLeader: true } : node));
}
