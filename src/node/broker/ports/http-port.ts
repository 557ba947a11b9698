/** The port for operators: the page, health and metrics. */

import type { AccessGate } from '../../../broker/front/access/access-gate.ts';
import type { NodeSecurity } from '../../../broker/front/access/node-security.ts';
import type { ConnectionDoor } from '../../../io/grpc-server.ts';
import type { RunningReplica } from '../../../replica/replica-options.ts';
import { type HttpEndpoint, startHttpEndpoint } from '../../monitoring/endpoint.ts';
import type { MetricsSources } from '../../monitoring/node-metrics.ts';
import { type Logger, standardError } from '../../process/logger.ts';
import { VERSION } from '../../process/version.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { openPage, type PageTools } from './open-page.ts';

export interface HttpPortTools extends PageTools {
  readonly replica: RunningReplica;
  readonly logger: Logger;
  readonly sources: Omit<MetricsSources, 'wallMs' | keyof ReturnType<typeof processSources>>;
  readonly isDraining: () => boolean;
  readonly access: AccessGate;
  readonly security: Pick<NodeSecurity, 'inForce' | 'refusal'>;
  readonly door: ConnectionDoor | null;
}

export async function openHttpPort(
  options: BrokerOptions,
  { access, door, isDraining, logger, replica, security, sources, ...tools }: HttpPortTools,
): Promise<HttpEndpoint> {
  const page = openPage(options, tools);
  const endpoint = await startHttpEndpoint({
    access,
    door,
    replica,
    isDraining,
    logger,
    page,
    get requiresTls() {
      return security.inForce.tlsMode === 'required';
    },
    get refusal() {
      return security.refusal;
    },
    listenAddress: options.http,
    sources: { ...sources, ...processSources(replica), wallMs: () => tools.clock.wallMs() },
  });
  return {
    address: endpoint.address,
    metrics: endpoint.metrics,
    close: async () => {
      await endpoint.close();
      page.close();
    },
  };
}

/** The sources of the process and snapshot metrics. */
function processSources(replica: RunningReplica) {
  return {
    snapshots: () => replica.metrics().snapshots,
    memory: () => process.memoryUsage(),
    droppedLogLineCount: () => standardError.droppedCount,
    version: VERSION,
  };
}
