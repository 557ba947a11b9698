/** Opens the two ports of a node for RocketMQ clients. */

import { startMessagingEndpoint } from '../../../broker/front/grpc/endpoint.ts';
import { inheritedFd, inheritSocket } from '../../../io/node/inherited-socket.ts';
import { withProxyProtocol } from '../../../rpc/proxy-acceptor.ts';
import type { BrokerOptions } from '../broker-options.ts';
import type { Fronts, FrontsTools } from '../fronts/open-fronts.ts';
import { tracedGateway } from '../open-tracing.ts';
import { type ClassicOptions, openRemotingPort } from './remoting-port.ts';

type Names = 'bootId' | 'brokerName' | 'clusterName' | 'counters' | 'storeHost' | 'version';

interface EndpointTools extends Omit<FrontsTools, 'fd' | 'names' | 'quotas'> {
  readonly fronts: Fronts;
  readonly shared: Omit<ClassicOptions, Names | 'acceptor' | 'gateway'> &
    Pick<FrontsTools, 'quotas'>;
  readonly grpc: FrontsTools['names'];
  readonly classic: Pick<ClassicOptions, Names>;
}

export async function openEndpoints(
  options: BrokerOptions,
  { classic, fronts, grpc, shared, ...tools }: EndpointTools,
) {
  const { clock, gateway, logger, tls } = tools;
  const acceptor = withProxyProtocol(tls.acceptor, {
    proxyFrom: options.access.proxyFrom,
    clock,
    logger,
  });
  const both = { ...shared, acceptor, gateway: tracedGateway(gateway, clock, logger) };
  const fd = inheritedFd(process.env, process.pid);
  if (fd !== null) logger.info({ event: 'grpc.inherited', fd }, 'Serves an inherited socket');
  const messaging = await (options.frontCount > 0
    ? fronts.open(options, { ...tools, names: grpc, fd, quotas: shared.quotas })
    : startMessagingEndpoint({
        ...both,
        ...grpc,
        inherited: fd === null ? null : inheritSocket(fd),
      }));
  return { messaging, remoting: await openRemotingPort(options, { ...both, ...classic }) };
}
