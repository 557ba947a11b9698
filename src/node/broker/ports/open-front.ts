/** Builds the front of a node, and opens its two ports for RocketMQ clients. */

import { clusterNameOf } from '../../../base/cluster-name.ts';
import { Front, type FrontOptions } from '../../../broker/front/front.ts';
import { startMessagingEndpoint } from '../../../broker/front/grpc/endpoint.ts';
import { MergedAnswers } from '../../../broker/front/link/merged-answers.ts';
import { QuotaGate } from '../../../broker/front/quota-gate.ts';
import type { GroupNodes } from '../../../broker/group/leader/group-nodes.ts';
import { inheritedFd, inheritSocket } from '../../../io/node/inherited-socket.ts';
import type { NodeAddresses } from '../../../replica/replica.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { Fronts, type FrontsTools } from '../fronts/open-fronts.ts';
import { tracedGateway } from '../open-tracing.ts';
import { openRemotingPort, type RemotingPortTools } from './remoting-port.ts';

export function openFront(
  { bodySizeBytesMax, frontCount }: BrokerOptions,
  nodes: GroupNodes,
  { access, clock, copy }: Pick<FrontOptions, 'access' | 'clock' | 'copy'>,
) {
  const front = new Front({ access, copy, nodes, clock, bodySizeBytesMax });
  const fronts = new Fronts();
  const merged = new MergedAnswers(front.answer, () => fronts.askers());
  return { front, fronts, askFront: frontCount === 0 ? front.answer : merged.answer };
}

interface EndpointTools
  extends Pick<RemotingPortTools, 'access' | 'broker' | 'clock' | 'door' | 'gateway' | 'logger'>,
    Pick<FrontsTools, 'replica' | 'security' | 'tls' | 'wholeCopy'> {
  readonly addresses: NodeAddresses;
  readonly front: Front;
  readonly fronts: Fronts;
}

export async function openEndpoints(
  options: BrokerOptions,
  { addresses, broker, front, fronts, replica, ...tools }: EndpointTools,
) {
  const { clock, gateway, logger } = tools;
  const { bodies } = broker;
  const quotas = new QuotaGate(front.meters, clock);
  const traced = tracedGateway(gateway, clock, logger);
  const shared = { ...tools, ...front.sessions, quotas, gateway: traced };
  const names = messagingNames(options, addresses);
  const fd = inheritedFd(process.env, process.pid);
  if (fd !== null) logger.info({ event: 'grpc.inherited', fd }, 'Serves an inherited socket');
  const messaging = await (options.frontCount > 0
    ? fronts.open(options, { ...tools, names, fd, quotas, replica })
    : startMessagingEndpoint({
        ...shared,
        ...names,
        bodies,
        inherited: fd === null ? null : inheritSocket(fd),
      }));
  return { messaging, remoting: await openRemotingPort(options, { broker, replica, ...shared }) };
}

function messagingNames(options: BrokerOptions, addresses: NodeAddresses) {
  const { autoCreateTopics, bodySizeBytesMax, groupId, nodeId } = options;
  const clusterName = clusterNameOf(options.clusterId);
  const advertisedAddress = addresses.grpc;
  const names = { clusterName, groupId, nodeId, advertisedAddress };
  return { autoCreateTopics, bodySizeBytesMax, ...names, listenAddress: options.grpc };
}
