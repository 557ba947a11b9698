/** Builds the front of a node, and opens its two ports for RocketMQ clients. */

import { clusterNameOf } from '../../../base/cluster-name.ts';
import { Front, type FrontOptions } from '../../../broker/front/front.ts';
import { startMessagingEndpoint } from '../../../broker/front/grpc/endpoint.ts';
import { QuotaGate } from '../../../broker/front/quota-gate.ts';
import type { GroupNodes } from '../../../broker/group/leader/group-nodes.ts';
import { inheritedFd, inheritSocket } from '../../../io/node/inherited-socket.ts';
import type { NodeAddresses } from '../../../replica/replica.ts';
import type { Logger } from '../../process/logger.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { tracedGateway } from '../open-tracing.ts';
import { openRemotingPort, type RemotingPortTools } from './remoting-port.ts';

export function openFront(
  { bodySizeBytesMax }: BrokerOptions,
  nodes: GroupNodes,
  { access, clock, copy }: Pick<FrontOptions, 'access' | 'clock' | 'copy'>,
) {
  return { nodes, front: new Front({ access, copy, nodes, clock, bodySizeBytesMax }) };
}

interface EndpointTools
  extends Pick<
    RemotingPortTools,
    'access' | 'broker' | 'clock' | 'door' | 'gateway' | 'logger' | 'replica'
  > {
  readonly addresses: NodeAddresses;
  readonly front: Front;
}

export async function openEndpoints(
  options: BrokerOptions,
  { addresses, broker, front, replica, ...tools }: EndpointTools,
) {
  const { clock, gateway, logger } = tools;
  const { bodies } = broker;
  const quotas = new QuotaGate(front.meters, clock);
  const traced = tracedGateway(gateway, clock, logger);
  const shared = { ...tools, ...front.sessions, quotas, gateway: traced };
  const names = messagingNames(options, addresses, logger);
  const messaging = await startMessagingEndpoint({ bodies, ...shared, ...names });
  return { messaging, remoting: await openRemotingPort(options, { broker, replica, ...shared }) };
}

function messagingNames(options: BrokerOptions, addresses: NodeAddresses, logger: Logger) {
  const { autoCreateTopics, bodySizeBytesMax, groupId, nodeId } = options;
  const clusterName = clusterNameOf(options.clusterId);
  const fd = inheritedFd(process.env, process.pid);
  if (fd !== null) logger.info({ event: 'grpc.inherited', fd }, 'Serves an inherited socket');
  const inherited = fd === null ? null : inheritSocket(fd);
  const advertisedAddress = addresses.grpc;
  const names = { clusterName, groupId, nodeId, advertisedAddress };
  return { autoCreateTopics, bodySizeBytesMax, ...names, listenAddress: options.grpc, inherited };
}
