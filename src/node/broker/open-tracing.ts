/** Makes spans if an OpenTelemetry SDK was preloaded into this process. Otherwise the API is not loaded and nothing is wrapped. */

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { BrokerGateway } from '../../broker/common/broker-api.ts';
import type { OpenTelemetryApi } from '../../broker/front/opentelemetry/message-spans.ts';
import { MessageSpans } from '../../broker/front/opentelemetry/message-spans.ts';
import type { Clock } from '../../io/clock.ts';
import type { Logger } from '../process/logger.ts';
import { VERSION } from '../process/version.ts';

/** Where every 1.x copy of the API keeps what an SDK has registered. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');
const API_PACKAGE = '@opentelemetry/api';

export function tracedGateway(gateway: BrokerGateway, clock: Clock, logger: Logger): BrokerGateway {
  if (!(REGISTRY in globalThis)) return gateway;
  const api = loadApi();
  if (api === null) {
    const advice = `install ${API_PACKAGE} beside mq-raft or in the working directory, or set NODE_PATH`;
    logger.warn({ event: 'tracing.no_api' }, `No OpenTelemetry spans: ${advice}`);
    return gateway;
  }
  logger.info({ event: 'tracing.on' }, 'Making OpenTelemetry spans');
  return new MessageSpans({ api, clock, version: VERSION }).around(gateway);
}

/** A global installation of mq-raft does not see the host's packages, so the working directory is tried too. */
function loadApi(): OpenTelemetryApi | null {
  for (const from of [import.meta.url, join(process.cwd(), 'index.js')]) {
    try {
      return createRequire(from)(API_PACKAGE);
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'MODULE_NOT_FOUND'))
        throw error;
    }
  }
  return null;
}
