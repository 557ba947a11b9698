/** The port for RocketMQ 4 clients. If the default port is taken, the broker runs without it. */
import { FatalError } from '../../../base/errors.ts';
import {
  type RemotingEndpoint,
  type RemotingEndpointOptions,
  startRemotingEndpoint,
} from '../../../broker/front/classic/endpoint.ts';
import { portOf } from '../../../config/broker-settings.ts';
import { isRemotingPortOfSlot } from '../../../protocol/broker-ports.ts';
import type { BrokerOptions } from '../broker-options.ts';

/** Clients with `vipChannelEnabled`, and the dashboard, connect to the advertised port minus two. */
const SECOND_PORT_DISTANCE = 2;

type ClassicOptions = Omit<RemotingEndpointOptions, 'listenAddress' | 'secondPort'>;

/** null: RocketMQ 4 clients are not served. */
export async function openRemotingPort(
  { remoting }: BrokerOptions,
  tools: ClassicOptions,
): Promise<RemotingEndpoint | null> {
  if (remoting === null) return null;
  const { listen: listenAddress, isAsked } = remoting;
  const port = portOf(listenAddress);
  const secondPort = isRemotingPortOfSlot(port) ? port - SECOND_PORT_DISTANCE : null;
  try {
    return await startRemotingEndpoint({ ...tools, listenAddress, secondPort });
  } catch (error) {
    if (isAsked || !(error instanceof FatalError) || error.reason !== 'addressInUse') throw error;
    const fields = { event: 'remoting.not_served', why: error.message };
    tools.logger.warn(fields, 'RocketMQ 4 clients are not served here: set `remoting`');
    return null;
  }
}
