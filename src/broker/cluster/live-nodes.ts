/** The nodes of this broker group that gRPC routes may name. */
import { servesClients } from '../../raft/standbys.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LiveNode } from '../common/broker-api.ts';

/** A standby names itself only if it reaches no other node that serves, since clients reject an empty route. */
export function liveNodesOf(replica: Replica, own: Omit<LiveNode, 'nodeId'>): readonly LiveNode[] {
  const { nodeId: self, peers, membership } = replica.status();
  const serves = (nodeId: LiveNode['nodeId']) => servesClients(membership.membership, nodeId);
  const others = peers.flatMap(({ nodeId, isReachable, addresses }) => {
    if (!isReachable || addresses === null || nodeId === self || !serves(nodeId)) return [];
    const isLeaving = replica.state.admin.drained.includes(nodeId);
    return [{ nodeId, grpcAddress: addresses.grpc, isLeaving }];
  });
  return serves(self) || others.length === 0 ? [{ nodeId: self, ...own }, ...others] : others;
}
