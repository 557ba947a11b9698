/** Opens the two ports of a node for RocketMQ clients. */

import { startMessagingEndpoint } from '../../broker/front/grpc/endpoint.ts';
import type { ConnectionAcceptor } from '../../io/grpc-server.ts';
import { inheritedFd, inheritSocket } from '../../io/node/inherited-socket.ts';
import { withProxyProtocol } from '../../rpc/proxy-acceptor.ts';
import type { AssembledNode } from './assemble-node.ts';
import type { BrokerOptions } from './broker-options.ts';
import { tracedGateway } from './open-tracing.ts';
import { openRemotingPort } from './ports/remoting-port.ts';

/** @param tlsAcceptor null: TLS is off */
export async function openEndpoints(
  options: BrokerOptions,
  { endpoints: { classic, grpc, shared }, linked }: AssembledNode,
  tlsAcceptor: ConnectionAcceptor | null,
) {
  const { clock, logger } = shared;
  const { proxyFrom } = options.access;
  const acceptor = withProxyProtocol(tlsAcceptor, { proxyFrom, clock, logger });
  const both = { ...shared, acceptor, gateway: tracedGateway(linked, clock, logger) };
  const fd = inheritedFd(process.env, process.pid);
  if (fd !== null) logger.info({ event: 'grpc.inherited', fd }, 'Serving an inherited socket');
  const inherited = fd === null ? null : inheritSocket(fd);
  const messaging = await startMessagingEndpoint({ ...both, ...grpc, inherited });
  const remoting = await openRemotingPort(options, { ...both, ...classic });
  const departure = () => messaging.departure(remoting?.use);
  return { messaging: { ...messaging, departure }, remoting };
}
