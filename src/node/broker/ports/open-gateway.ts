/** Builds the gateway that routes requests to this node's broker group and to the others that the name servers list. */

import type { NodeId } from '../../../base/units.ts';
import { ClusterGateway } from '../../../broker/cluster/cluster-gateway.ts';
import { createGateway, type Gateway } from '../../../broker/cluster/gateway.ts';
import { OtherGroups } from '../../../broker/cluster/other-groups.ts';
import { UnreachedLeader } from '../../../broker/cluster/unreached-leader.ts';
import { WholeCluster } from '../../../broker/cluster/whole-cluster.ts';
import type { BrokerErrorCode } from '../../../broker/common/broker-api.ts';
import { OTHER_GROUPS } from '../../../broker/common/limits/cluster.ts';
import { BrokerMachines } from '../../../broker/front/access/broker-machines.ts';
import type { Broker } from '../../../broker/group/broker.ts';
import { MqClient } from '../../../client/mq-client.ts';
import { NodeDirectory } from '../../../client/node-directory.ts';
import type { Replica } from '../../../replica/replica.ts';
import { listedGroups } from '../../../store/state/features/placement/listed-groups.ts';
import type { NodeNameServers } from '../name-servers.ts';
import type { NodePorts } from '../node-ports.ts';
import { asCaller } from './superseded-callers.ts';

export interface OpenGateway {
  readonly gateway: Gateway;
  readonly cluster: WholeCluster;
  /** Closed with the gateway. */
  readonly client: MqClient;
  /** Resolves when the name servers were asked for the other groups. */
  readonly started: Promise<void>;
}

export function openGateway(
  ports: NodePorts,
  broker: Broker,
  nameServers: NodeNameServers,
): OpenGateway {
  const { options, access, clock, network, replica, onSuperseded } = ports;
  const memberRaftAddress = (member: NodeId) => addressOf(replica, member);
  // Runs after sockets have been polled, so that calls from many clients, and gRPC calls that arrive one by one, are
  // batched.
  const soon = (run: () => void) => void clock.setTimer(0, run);
  const unreachedLeader = new UnreachedLeader(replica, clock);
  const own = createGateway({
    replica,
    clock,
    broker,
    transport: network.forwards,
    ownAddresses: options.advertised,
    unreachedLeader: () => unreachedLeader.find(),
    memberRaftAddress,
  });
  const { clusterId, groupId } = replica.status();
  const connectTo = (address: string) => network.connectNameServer(address, null, 'lookUp');
  const servers = nameServers.addresses().map(connectTo);
  const directory = new NodeDirectory({ nameServers: servers, endpoints: [], clock });
  nameServers.onChange((addresses) => directory.moveTo(addresses, connectTo));
  const timeoutMs = OTHER_GROUPS.routeCallMs;
  const connect = (address: string) =>
    asCaller(network.connectBroker(address), replica, onSuperseded);
  const client = new MqClient({ directory, connect, clock, timeoutMs });
  const hasNameServers = servers.length > 0;
  const others = new OtherGroups({
    clusterId,
    groupId,
    client,
    hasNameServers,
    clock,
    listed: listedGroups(replica.state),
    onOwnGroup: (listed, askedAtMs) => unreachedLeader.take(listed, askedAtMs),
  });
  const started = others.start();
  access.recogniseBrokers(
    new BrokerMachines({
      connected: () => network.peerAddresses(),
      members: () => replica.status().membership.membership.members.map((each) => each.raftAddress),
      others: () => others.raftAddresses(),
      resolve: network.resolve,
      clock,
    }),
  );
  const onRefusal = (code: BrokerErrorCode) => void broker.counters.rejected[code]++;
  const gateway = new ClusterGateway({ own, groupId, others, clock, soon, onRefusal });
  const cluster = new WholeCluster({ gateway: own, groupId, others, clock });
  return { gateway, client, cluster, started };
}

function addressOf(replica: Pick<Replica, 'status'>, nodeId: NodeId): string | null {
  const { members } = replica.status().membership.membership;
  return members.find((member) => member.nodeId === nodeId)?.raftAddress ?? null;
}
