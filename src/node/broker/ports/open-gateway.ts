/** Builds the gateway that routes requests to this node's broker group and to the others that the name servers list. */

import type { NodeId } from '../../../base/units.ts';
import { ClusterGateway } from '../../../broker/cluster/cluster-gateway.ts';
import {
  createGateway,
  type Gateway,
  type GatewayOptions,
} from '../../../broker/cluster/gateway.ts';
import { OtherGroups } from '../../../broker/cluster/other-groups.ts';
import { WholeCluster } from '../../../broker/cluster/whole-cluster.ts';
import type { BrokerErrorCode } from '../../../broker/common/broker-api.ts';
import { OTHER_GROUPS } from '../../../broker/common/limits.ts';
import type { AccessGate } from '../../../broker/front/access/access-gate.ts';
import { BrokerMachines } from '../../../broker/front/access/broker-machines.ts';
import { createBrokerCallClient } from '../../../client/broker-call-client.ts';
import { MqClient } from '../../../client/mq-client.ts';
import { NameServerClient } from '../../../client/name-server-client.ts';
import { NodeDirectory } from '../../../client/node-directory.ts';
import { addressesOfHost } from '../../../io/node/reach-probe.ts';
import type { GrpcPeerTransport } from '../../../replica/peers/grpc-peer-transport.ts';
import type { Replica } from '../../../replica/replica.ts';
import { listedGroups } from '../../../store/state/features/placement/listed-groups.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { asCaller } from './former-callers.ts';

export interface OpenGateway {
  readonly gateway: Gateway;
  readonly cluster: WholeCluster;
  /** Closed with the gateway. */
  readonly client: MqClient;
}

interface GatewayTools extends Omit<GatewayOptions, 'memberRaftAddress'> {
  /** Is told which machines forward requests to this node. */
  readonly access: AccessGate;
  readonly peerLinks: Pick<GrpcPeerTransport, 'peerAddresses'>;
  /** Another broker group says that this one has failed over without this node. */
  readonly onSuperseded: (why: string) => void;
}

export async function openGateway(
  { nameServers }: Pick<BrokerOptions, 'nameServers'>,
  { access, peerLinks, onSuperseded, ...options }: GatewayTools,
): Promise<OpenGateway> {
  const { clock, replica } = options;
  const memberRaftAddress = (member: NodeId) => addressOf(replica, member);
  // Runs after sockets have been polled, so that calls from many clients, and gRPC calls that arrive one by one, are
  // batched.
  const soon = (run: () => void) => void clock.setTimer(0, run);
  const own = createGateway({ ...options, memberRaftAddress, soon });
  const { clusterId, groupId } = replica.status();
  const servers = nameServers.map((address) => new NameServerClient(address));
  const directory = new NodeDirectory({ nameServers: servers, endpoints: [], clock });
  const timeoutMs = OTHER_GROUPS.routeCallMs;
  const connect = (address: string) =>
    asCaller(createBrokerCallClient(address), replica, onSuperseded);
  const client = new MqClient({ directory, connect, clock, timeoutMs });
  const hasNameServers = servers.length > 0;
  const others = new OtherGroups({
    clusterId,
    groupId,
    client,
    hasNameServers,
    clock,
    listed: listedGroups(replica.state),
  });
  await others.start();
  access.recogniseBrokers(
    new BrokerMachines({
      connected: () => peerLinks.peerAddresses(),
      members: () => replica.status().membership.membership.members.map((each) => each.raftAddress),
      others: () => others.raftAddresses(),
      resolve: addressesOfHost,
      clock,
    }),
  );
  const onRefusal = (code: BrokerErrorCode) => void options.broker.counters.rejected[code]++;
  const gateway = new ClusterGateway({ own, groupId, others, clock, soon, onRefusal });
  return { gateway, client, cluster: new WholeCluster({ gateway: own, groupId, others, clock }) };
}

function addressOf(replica: Pick<Replica, 'status'>, nodeId: NodeId): string | null {
  const { members } = replica.status().membership.membership;
  return members.find((member) => member.nodeId === nodeId)?.raftAddress ?? null;
}
