/**
 * The endpoint for RocketMQ 5 clients: gRPC, package apache.rocketmq.v2 (docs/protocol/grpc-v2.md). It only translates
 * requests and responses; the rules of messaging are in the broker.
 */
import type { Duplex } from 'node:stream';
import { FatalError } from '../../../base/errors.ts';
import type { NodeId } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import type { ConnectionAcceptor } from '../../../io/grpc-server.ts';
import type { InheritedSocket } from '../../../io/inherited-socket.ts';
import { listenUnread } from '../../../io/tcp-listener.ts';
import type { Departure } from '../../../protocol/admin/admin-report.ts';
import type { BrokerGateway } from '../../common/broker-api.ts';
import { ReadableBodies } from '../../common/readable-bodies.ts';
import { type AccessGate, openGate } from '../access/access-gate.ts';
import { SendAdmission } from '../admission/send-admission.ts';
import { type EndpointLogger, SILENT_LOGGER } from '../endpoint-logger.ts';
import type { QuotaGate } from '../quota-gate.ts';
import type { Sessions } from '../sessions/sessions.ts';
import { type HostPort, parseHostPort } from './addresses.ts';
import { withBundles } from './bundles.ts';
import { BackgroundCalls } from './clients/background-calls.ts';
import { type ClassicUse, ClientDrain } from './clients/client-drain.ts';
import { ClientRegistry } from './clients/client-registry.ts';
import { grpcConsumers } from './clients/consumer-sessions.ts';
import { HeldDeliveries } from './clients/held-deliveries.ts';
import { Closing, InFlightCalls } from './closing.ts';
import { ackMessage } from './consume/ack-message.ts';
import { changeInvisibleDuration, forwardToDeadLetterQueue } from './consume/change-delivery.ts';
import { syncLiteSubscription } from './consume/lite.ts';
import { getOffset, pullMessage, queryOffset, updateOffset } from './consume/pulling.ts';
import { receiveMessage } from './consume/receiving.ts';
import { EndpointCounters, type EndpointCounts } from './counters.ts';
import type { Environment } from './environment.ts';
import { LargeRequests } from './large-requests.ts';
import { CLOSE_GRACE_MS } from './limits.ts';
import { listDelayedMessages } from './list-delayed.ts';
import { heartbeat, notifyClientTermination } from './liveness.ts';
import { OpenConnections } from './open-connections.ts';
import { Port } from './port.ts';
import { consumesTopic, queryAssignment, queryRoute, usesTopic } from './routes/routes.ts';
import { recallMessage, sendMessage } from './sending.ts';
import { telemetry } from './telemetry.ts';
import { endTransaction, TransactionProducers } from './transactions.ts';
import { trackingClient, unary } from './unary.ts';
import { writing } from './write-calls.ts';

/** Without sessions, the broker cannot reach the clients of this endpoint. */
export interface MessagingEndpointOptions extends Partial<Sessions> {
  readonly gateway: BrokerGateway;
  readonly clock: Clock;
  /** `host:port` to listen on; port 0 picks one. */
  readonly listenAddress: string;
  /** An inherited socket is used instead of `listenAddress`. */
  readonly inherited?: InheritedSocket | null;
  /** Default: plain text only. */
  readonly acceptor?: ConnectionAcceptor | null;
  /** `host:port` under which clients reach this node; null: what it listens on. */
  readonly advertisedAddress: string | null;
  readonly clusterName: string;
  readonly groupId: string;
  readonly nodeId: NodeId;
  readonly logger?: EndpointLogger;
  /** Omitted: no access control. */
  readonly access?: AccessGate;
  /** Omitted: the port has one of its own. */
  readonly admission?: SendAdmission;
  /** Left out: no quotas on users or connections. */
  readonly quotas?: QuotaGate;
  /** Omitted: bodies are decompressed on this thread. */
  readonly bodies?: ReadableBodies;
}

export interface MessagingEndpoint {
  /** `host:port` with the real port. */
  readonly address: string;
  readonly counts: EndpointCounts;
  /** Clients that this node knows, and their open telemetry streams. */
  clients(): { readonly clientCount: number; readonly streamCount: number };
  /** Whether clients still need this node, once it is drained or stopping. */
  departure(classicUse?: () => ClassicUse): Departure;
  /** Answers the calls in progress, and cuts those that outlast a grace period. Idempotent. */
  close(): Promise<void>;
}

/** @throws FatalError when the address cannot be listened on. */
export async function startMessagingEndpoint(
  options: MessagingEndpointOptions,
): Promise<MessagingEndpoint> {
  const listen = addressOf(options.listenAddress, 'listening');
  if (options.advertisedAddress !== null) addressOf(options.advertisedAddress, 'clients');
  // A host with several addresses accepts on the first while the others open.
  const early: Duplex[] = [];
  let receive = (connection: Duplex): void => void early.push(connection);
  const listener = options.inherited ?? socketAt(listen, options);
  const address = await listener.accept((connection) => receive(connection));

  const environment = environmentOf(options, address, new OpenConnections());
  const { counters, clientDrain, clients } = environment;
  const port = new Port(environment, implementation(environment), options.acceptor ?? null);
  receive = (connection) => port.receive(connection);
  early.splice(0).forEach(receive);

  let closed: Promise<void> | null = null;
  return {
    address,
    counts: counters,
    departure: (classicUse) => {
      const clientIds = clientDrain.routeKeepers();
      const kept = clientIds.length > 0 && { routeKeepers: { clientIds } };
      return { ...clientDrain.departure(classicUse), ...kept };
    },
    clients: () => ({ clientCount: clients.clientCount, streamCount: clients.streamCount }),
    close: () => {
      listener.close();
      closed ??= closeAll(port, environment);
      return closed;
    },
  };
}

/** Also registers this endpoint's clients with the sessions. */
export function environmentOf(
  options: MessagingEndpointOptions,
  address: string,
  connections: OpenConnections,
): Environment {
  const counters = new EndpointCounters();
  const background = new BackgroundCalls(options.gateway, options.clock, counters);
  const clients = new ClientRegistry(options.clock, background);
  options.consumers?.add(grpcConsumers(clients));
  options.producers?.add(new TransactionProducers(clients));
  options.liteLosses?.add(({ clientId, liteTopic }) => clients.lostLiteTopic(clientId, liteTopic));
  const inFlight = new InFlightCalls();
  const closing = new Closing();
  const { isLeaving } = options.gateway.local;
  const clientDrain = new ClientDrain({ clock: options.clock, clients, isLeaving });
  return {
    gateway: options.gateway,
    access: options.access ?? openGate(),
    admission: options.admission ?? new SendAdmission(options.clock),
    quotas: options.quotas,
    bodies: options.bodies ?? new ReadableBodies(),
    connections,
    clock: options.clock,
    logger: options.logger ?? SILENT_LOGGER,
    counters,
    background,
    clients,
    held: new HeldDeliveries({
      gateway: options.gateway,
      clock: options.clock,
      clients,
      counters,
      closing,
    }),
    inFlight,
    largeRequests: new LargeRequests(),
    closing,
    clientDrain,
    clusterName: options.clusterName,
    groupId: options.groupId,
    nodeId: options.nodeId,
    advertisedAddress: options.advertisedAddress ?? address,
  };
}

export function implementation(environment: Environment) {
  const e = environment;
  const unaryCalls = {
    queryRoute: unary(e, 'QueryRoute', queryRoute, usesTopic),
    queryAssignment: unary(e, 'QueryAssignment', queryAssignment, consumesTopic),
    sendMessage: withBundles(e, writing(e, sendMessage)),
    ackMessage: writing(e, ackMessage),
    changeInvisibleDuration: unary(
      e,
      'ChangeInvisibleDuration',
      trackingClient(changeInvisibleDuration),
      'anyUser',
      // Java, Python and Go replace their handle with the answer's before they read the status.
      ({ receiptHandle }) => ({ receiptHandle }),
    ),
    forwardMessageToDeadLetterQueue: unary(
      e,
      'ForwardMessageToDeadLetterQueue',
      trackingClient(forwardToDeadLetterQueue),
    ),
    heartbeat: unary(e, 'Heartbeat', heartbeat),
    notifyClientTermination: unary(e, 'NotifyClientTermination', notifyClientTermination),
    updateOffset: unary(e, 'UpdateOffset', updateOffset),
    getOffset: unary(e, 'GetOffset', getOffset),
    queryOffset: unary(e, 'QueryOffset', queryOffset),
    endTransaction: unary(e, 'EndTransaction', endTransaction),
    recallMessage: unary(e, 'RecallMessage', recallMessage),
    listDelayedMessages: unary(e, 'ListDelayedMessages', listDelayedMessages),
    syncLiteSubscription: unary(e, 'SyncLiteSubscription', syncLiteSubscription),
  };
  const streams = {
    receiveMessage: receiveMessage(e),
    pullMessage: pullMessage(e),
    telemetry: telemetry(e),
  };
  return { ...unaryCalls, ...streams };
}

function addressOf(text: string, purpose: string): HostPort {
  const parsed = parseHostPort(text);
  if (parsed !== null) return parsed;
  throw new FatalError(
    'badConfiguration',
    `The gRPC address for ${purpose} is not of the form host:port: "${text}"`,
  );
}

/** A listening socket of our own, in the form of an inherited one. */
function socketAt(at: HostPort, options: MessagingEndpointOptions): InheritedSocket {
  const { listenAddress, logger = SILENT_LOGGER } = options;
  const warn = (err: Error) => logger.warn({ event: 'grpc.accept', err }, 'Lost a connection');
  let stop = (): void => {};
  return {
    accept: async (take) => {
      const { port, close } = await listenUnread(at, take, warn).catch((error: unknown) => {
        throw error instanceof Error ? cannotListen(listenAddress, error) : error;
      });
      stop = close;
      return `${at.host.includes(':') ? `[${at.host}]` : at.host}:${port}`;
    },
    close: () => stop(),
  };
}

function cannotListen(listenAddress: string, error: Error): FatalError {
  const isTaken = error.message.includes('EADDRINUSE');
  const why = isTaken ? 'the port is taken by another process' : error.message;
  const message = `Cannot serve RocketMQ 5 clients on ${listenAddress}: ${why}`;
  return new FatalError(isTaken ? 'addressInUse' : 'badConfiguration', message, { cause: error });
}

/**
 * Polls end at once and work in progress is answered, while GOAWAY keeps new calls away. The
 * telemetry streams end last, with OK: clients keep them as long as they can.
 */
async function closeAll(port: Port, environment: Environment): Promise<void> {
  environment.closing.begin();
  const quiet = port.drain();
  const drained = environment.inFlight.idle().then(() => environment.clients.close());
  await within(environment.clock, Promise.all([quiet, drained]));
  environment.clients.close();
  port.destroy();
  await environment.background.close();
}

function within(clock: Clock, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = clock.setTimer(CLOSE_GRACE_MS, resolve);
    work.then(() => {
      timer.cancel();
      resolve();
    }, reject);
  });
}
