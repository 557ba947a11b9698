/**
 * A front process: the endpoint for RocketMQ 5 clients without a log (ADR-25). Its node hands it accepted connections,
 * and answers its broker requests. It stores nothing, so it may end at any moment, and does when its link closes.
 */
import { once } from 'node:events';
import { Socket } from 'node:net';
import { FatalError } from '../../../base/errors.ts';
import type { BrokerGateway } from '../../../broker/common/broker-api.ts';
import type { OtherNodes } from '../../../broker/common/front-requests.ts';
import { ReadableBodies } from '../../../broker/common/readable-bodies.ts';
import { drafting } from '../../../broker/front/drafting.ts';
import { Front } from '../../../broker/front/front.ts';
import {
  type MessagingEndpoint,
  startMessagingEndpoint,
} from '../../../broker/front/grpc/endpoint.ts';
import { Link } from '../../../broker/front/link/link.ts';
import { QuotaGate, type SlotLender } from '../../../broker/front/quota-gate.ts';
import { StateCopy } from '../../../broker/front/state-copy.ts';
import type { Clock } from '../../../io/clock.ts';
import type { InheritedSocket } from '../../../io/inherited-socket.ts';
import { NodeClock } from '../../../io/node/node-clock.ts';
import { withProxyProtocol } from '../../../rpc/proxy-acceptor.ts';
import { exitOnUncaught } from '../../process/exit.ts';
import { createLogger, type Logger } from '../../process/logger.ts';
import { VERSION } from '../../process/version.ts';
import { threadExpander } from '../expander.ts';
import { tracedGateway } from '../open-tracing.ts';
import { gateOf } from '../security/node-access.ts';
import { FollowedFreshness } from './followed-freshness.ts';
import { FollowedSecurity } from './followed-security.ts';
import {
  type FrontPlan,
  type FrontReport,
  type FrontSide,
  LINK_FD,
  type NodeSide,
} from './messages.ts';

type NodeLink = Link<FrontSide, NodeSide>;

const MICROS_PER_SECOND = 1e6;
/** Only the classic port asks other nodes. */
const NO_NODES: OtherNodes = {
  others: () => [],
  ask: async () => null,
};

export async function runFront(): Promise<void> {
  exitOnUncaught();
  // Terminals and service managers signal all processes of a node. The node needs its fronts until its clients have left.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => undefined);
  const [plan]: FrontPlan[] = await once(process, 'message');
  if (plan?.version !== VERSION) {
    const message = `The node runs version ${plan?.version}, but ${VERSION} is installed now. Restart the node.`;
    throw new FatalError('badConfiguration', message);
  }
  const fields = { process: 'front', node: plan.names.nodeId, front: String(plan.number) };
  await serve(plan, new NodeClock(), createLogger(plan.logLevel, fields));
}

async function serve(plan: FrontPlan, clock: Clock, logger: Logger): Promise<void> {
  const copy = new StateCopy();
  const security = new FollowedSecurity(plan.security, clock, logger);
  const access = gateOf(copy, {
    keys: plan.keys,
    adminFrom: plan.adminFrom,
    clock,
    logger,
    security,
    onEvent: (event) => link.ask('audit', event),
  });
  const front = new Front({ access, copy, clock, nodes: NO_NODES, relay: plan.relay });
  const connections = new HandedConnections(plan.names.listenAddress);
  const link: NodeLink = new Link({
    stream: new Socket({ fd: LINK_FD }),
    clock,
    logger,
    call: null,
    onClose: () => process.exit(0),
    answers: {
      stateUpdate: (update) => {
        copy.take(update);
        // Drops the meters of removed quotas, as the node does: their slots must be taken anew.
        if (update.quotas.length > 0) front.meters.all();
      },
      security: (changed) => security.take(changed),
      sessions: front.answer,
      client: async (notice) => (await endpoint).presenceOf(notice),
      report: async () => reportOf(await endpoint, connections.closedCount),
      stop: async () => {
        access.pacer.close();
        await (await endpoint).close();
      },
    },
  });
  const freshness = new FollowedFreshness((wanted) => link.ask('lease', wanted), clock);
  access.follow(freshness);
  if (plan.keys !== null) void freshness.keep();
  const endpoint: Promise<MessagingEndpoint> = startMessagingEndpoint({
    ...plan.names,
    ...front.sessions,
    access,
    clock,
    logger,
    inherited: connections,
    acceptor: withProxyProtocol(security.acceptor, { proxyFrom: plan.proxyFrom, clock, logger }),
    gateway: tracedGateway(drafting(gatewayOver(link, copy, clock)), clock, logger),
    quotas: new QuotaGate(front.meters, clock, lenderOver(link)),
    bodies: new ReadableBodies(threadExpander(logger)),
    siblings: (notice) => link.ask('client', notice),
  });
  await endpoint;
}

function gatewayOver(link: NodeLink, local: StateCopy, clock: Clock): BrokerGateway {
  return {
    local,
    call: link.call,
    elsewhere: (topic) => link.askForClient('elsewhere', topic),
    makeTopic: (topic, queueCount, { deadlineAtMonotonicMs, signal }) => {
      const remainingMs = deadlineAtMonotonicMs - clock.monotonicMs();
      return link.askForClient('makeTopic', { topic, queueCount, remainingMs }, signal);
    },
  };
}

function lenderOver(link: NodeLink): SlotLender {
  const numbers = new WeakMap<AbortSignal, number>();
  let count = 0;
  return (subjects, closed) => {
    const connection = numbers.get(closed) ?? count++;
    if (!numbers.has(closed))
      closed.addEventListener('abort', () => link.tell('freeSlots', connection));
    numbers.set(closed, connection);
    return link.askForClient('takeSlots', { connection, subjects });
  };
}

function reportOf(endpoint: MessagingEndpoint, closedCount: number): FrontReport {
  const { rejectedByCode, backgroundFailures, unexpectedErrors } = endpoint.counts;
  const { user, system } = process.cpuUsage();
  return {
    ...endpoint.clients(),
    counts: { rejectedByCode, backgroundFailures, unexpectedErrors },
    closedCount,
    departure: endpoint.departure(),
    cpuSeconds: (user + system) / MICROS_PER_SECOND,
    residentBytes: process.memoryUsage.rss(),
  };
}

/** The connections that the node has accepted for this front. Each is confirmed, and the node then closes its copy. */
class HandedConnections implements InheritedSocket {
  closedCount = 0;
  readonly #address: string;
  #isClosed = false;

  constructor(address: string) {
    this.#address = address;
  }

  async accept(take: (connection: Socket) => void): Promise<string> {
    process.on('message', (_, connection) => {
      // This send fails only if the node has ended, and then the link closes too.
      process.send?.('taken', () => undefined);
      // This process had no file descriptor left for the connection.
      if (!(connection instanceof Socket)) {
        this.closedCount++;
        return;
      }
      connection.once('close', () => this.closedCount++);
      if (this.#isClosed) connection.destroy();
      else take(connection);
    });
    return this.#address;
  }

  close(): void {
    this.#isClosed = true;
  }
}
