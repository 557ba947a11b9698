/** The port for RocketMQ 4 clients. If the default port is taken, the broker runs without it. */
import { clusterNameOf } from '../../../base/cluster-name.ts';
import { FatalError } from '../../../base/errors.ts';
import type { BrokerGateway } from '../../../broker/common/broker-api.ts';
import type { AccessGate } from '../../../broker/front/access/access-gate.ts';
import {
  type RemotingEndpoint,
  startRemotingEndpoint,
} from '../../../broker/front/classic/endpoint.ts';
import type { QuotaGate } from '../../../broker/front/quota-gate.ts';
import type { Sessions } from '../../../broker/front/sessions/sessions.ts';
import type { Broker } from '../../../broker/group/broker.ts';
import { portOf } from '../../../config/broker-settings.ts';
import { REMOTING_PORT } from '../../../config/remoting-settings.ts';
import type { Clock } from '../../../io/clock.ts';
import type { ConnectionDoor } from '../../../io/grpc-server.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { Logger } from '../../process/logger.ts';
import { VERSION } from '../../process/version.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { storeHostOf } from './advertised.ts';

/** Clients with `vipChannelEnabled`, and the dashboard, connect to the advertised port minus two. */
const SECOND_PORT = REMOTING_PORT - 2;

export interface RemotingPortTools extends Sessions {
  readonly gateway: BrokerGateway;
  readonly access: AccessGate;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly door: ConnectionDoor | null;
  readonly broker: Pick<Broker, 'bodies' | 'counters'>;
  readonly quotas: QuotaGate;
  readonly replica: Pick<Replica, 'status'>;
}

/** null: RocketMQ 4 clients are not served. */
export async function openRemotingPort(
  options: BrokerOptions,
  { broker, replica, ...tools }: RemotingPortTools,
): Promise<RemotingEndpoint | null> {
  const { clusterId, groupId, remoting } = options;
  if (remoting === null) return null;
  const { listen: listenAddress, isAsked } = remoting;
  const storeHost = await storeHostOf(options);
  try {
    return await startRemotingEndpoint({
      ...tools,
      listenAddress,
      storeHost,
      version: VERSION,
      secondPort: portOf(listenAddress) === REMOTING_PORT ? SECOND_PORT : null,
      brokerName: groupId,
      clusterName: clusterNameOf(clusterId),
      bootId: replica.status().bootId,
      counters: broker.counters,
      bodySizeBytesMax: options.bodySizeBytesMax,
      bodies: broker.bodies,
    });
  } catch (error) {
    if (isAsked || !(error instanceof FatalError) || error.reason !== 'addressInUse') throw error;
    const fields = { event: 'remoting.not_served', why: error.message };
    tools.logger.warn(fields, 'RocketMQ 4 clients are not served here: set `remoting`');
    return null;
  }
}
