/**
 * The endpoint for RocketMQ 4 clients: the classic protocol over TCP (docs/protocol/remoting.md). It only translates requests
 * and responses; the rules of messaging are in the broker.
 */

import { setMaxListeners } from 'node:events';
import { type AddressInfo, createServer, type Server, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { sharedAbortController } from '../../../base/abort-listeners.ts';
import { InvariantError } from '../../../base/assert.ts';
import { FatalError } from '../../../base/errors.ts';
import { SetMap } from '../../../base/set-map.ts';
import { portMaxOf, Shares } from '../../../base/shares.ts';
import { verifiedIdentityOf } from '../../../io/certificate-identity.ts';
import type { Clock } from '../../../io/clock.ts';
import type { ConnectionAcceptor } from '../../../io/grpc-server.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../../protocol/remoting/codes.ts';
import type { Frame } from '../../../protocol/remoting/frame.ts';
import { ObjectFields } from '../../../protocol/remoting/object-fields.ts';
import { isUnawaited } from '../../../protocol/remoting/unread-answers.ts';
import { type FrameAnswer, FrameConnection } from '../../../rpc/frame-connection.ts';
import { FramePort } from '../../../rpc/frame-port.ts';
import type { BrokerGateway } from '../../common/broker-api.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import { nodeMarkOf } from '../../common/message-identity.ts';
import { ReadableBodies } from '../../common/readable-bodies.ts';
import { type AccessGate, openGate } from '../access/access-gate.ts';
import { SendAdmission } from '../admission/send-admission.ts';
import type { EndpointLogger } from '../endpoint-logger.ts';
import { normalizedPeer, parseHostPort } from '../grpc/addresses.ts';
import type { ClassicUse } from '../grpc/clients/client-drain.ts';
import type { QuotaGate } from '../quota-gate.ts';
import type { Sessions } from '../sessions/sessions.ts';
import { type Answer, answerOfError, busyRefusal, isWithheld, NoAnswer } from './answer.ts';
import { ConnectionSeat } from './clients/connection-seat.ts';
import { classicConsumers } from './clients/consumer-sessions.ts';
import { LastSends, SendSlots } from './clients/last-sends.ts';
import { LocalMembers } from './clients/local-members.ts';
import { ProducerConnection } from './clients/producer-connection.ts';
import { dispatch, isSend } from './dispatch.ts';
import { DroppedRequests } from './dropped-requests.ts';
import { type Environment, type Handler, mayPublish, type Peer } from './environment.ts';
import { CLASSIC_SHARES, REMOTING_LIMITS as LIMITS } from './limits.ts';
import { PlainSends, Producer } from './plain-sends.ts';
import { pushReply } from './replying.ts';
import { TrafficMeter } from './traffic-meter.ts';
import { ClassicProducers } from './transactions.ts';
import { WaitingSends } from './waiting-sends.ts';

export interface RemotingEndpointOptions extends Sessions {
  readonly gateway: BrokerGateway;
  /** Omitted: no access control. */
  readonly access?: AccessGate;
  /** Omitted: the port has one of its own. */
  readonly admission?: SendAdmission;
  /** Left out: no quotas on users or connections. */
  readonly quotas?: QuotaGate;
  /** Omitted: bodies are decompressed on this thread. */
  readonly bodies?: ReadableBodies;
  readonly clock: Clock;
  readonly logger: EndpointLogger;
  /** `host:port` to listen on; port 0 picks one. */
  readonly listenAddress: string;
  /** RocketMQ's VIP channel, which some clients use by default; served if the port is free. null: none. */
  readonly secondPort: number | null;
  /** null: plain text only. */
  readonly acceptor: ConnectionAcceptor | null;
  /** `ip:port` under which clients reach this port. */
  readonly storeHost: string;
  /** An id that changes with each start of the process. */
  readonly bootId: string;
  readonly counters: BrokerCounters;
  /** For each user. Left out: the limit of this port. */
  readonly connectionCountMax?: number;
  /** Version of mq-raft. */
  readonly version: string;
  /** The broker name that all nodes of the broker group share. */
  readonly brokerName: string;
  readonly clusterName: string;
}

export interface RemotingEndpoint {
  /** `host:port` with the real port. */
  readonly address: string;
  readonly clientCount: number;
  use(): ClassicUse;
  /** Ends polls, answers requests in progress, then closes the connections. Idempotent. */
  close(): Promise<void>;
}

/** @throws FatalError when the address cannot be listened on */
export async function startRemotingEndpoint(
  options: RemotingEndpointOptions,
): Promise<RemotingEndpoint> {
  const listen = parseHostPort(options.listenAddress);
  if (listen === null) {
    const what = `The remoting address is not of the form host:port: "${options.listenAddress}"`;
    throw new FatalError('badConfiguration', what);
  }
  const service = openRemotingService(options);
  const { admit } = service;
  const acceptor = options.acceptor?.open(admit) ?? null;
  const serve = async (at: typeof listen): Promise<Server> => {
    const server = createServer({ noDelay: true }, (socket) => {
      if (acceptor === null) admit(socket);
      else acceptor.receive(socket);
    });
    // Leave room for connections that the acceptor has not admitted yet.
    server.maxConnections = 2 * portMaxOf(connectionBoundOf(options)) + REFUSED_MAX;
    await listening(server, at);
    // Accepting one connection failed; the server keeps listening.
    server.on('error', (err) =>
      options.logger.warn({ event: 'remoting.accept', err }, 'Lost a connection'),
    );
    return server;
  };
  const server = await serve(listen);
  const second = await serveSecond(serve, listen.host, options);
  const { port } = server.address() as AddressInfo;
  let closed: Promise<void> | null = null;
  return {
    address: addressText({ ...listen, port }),
    get clientCount() {
      return service.clientCount();
    },
    use: service.use,
    close: () => {
      closed ??= new Promise((resolve) => {
        second?.close();
        server.close(() => resolve());
        acceptor?.close();
        service.close();
      });
      return closed;
    },
  };
}

/** The endpoint without its ports: a service for the connections that it is given. */
export function openRemotingService(options: RemotingEndpointOptions) {
  const { clock, gateway, bootId } = options;
  const members = new LocalMembers({ gateway, clock, bootId });
  const traffic = new TrafficMeter(clock, options.counters);
  const access = options.access ?? openGate();
  const bodies = options.bodies ?? new ReadableBodies();
  let repeatCount = 0;
  const environment = {
    ...options,
    nodeGateway: gateway,
    access,
    admission: options.admission ?? new SendAdmission(clock),
    bodies,
    members,
    traffic,
    nodeMark: nodeMarkOf(bootId),
    nextRepeatNumber: () => repeatCount++,
  };
  const clients = new Clients(environment, new Shares(connectionBoundOf(options)));
  options.replyTakers.add((reply) => {
    const peer = members
      .named(reply.clientId)
      .find((each) => mayPublish(access, each, reply.topic, 'pushReply'));
    return peer !== undefined && pushReply(peer, reply, options.storeHost);
  });
  options.consumers.add(classicConsumers(members));
  options.producers.add(new ClassicProducers(members, access, options.storeHost));
  return {
    admit: (connection: Duplex): void => clients.admit(connection),
    clientCount: (): number => members.clientCount,
    use: (): ClassicUse => ({ clientCount: members.clientCount, sentAtMs: clients.lastSends() }),
    close: (): void => {
      members.close();
      traffic.close();
      void clients.close();
    },
  };
}

function connectionBoundOf({ connectionCountMax }: RemotingEndpointOptions) {
  const { what, userMax } = CLASSIC_SHARES.connections;
  return { what, userMax: connectionCountMax ?? userMax };
}

/** null: the port is taken, so such clients must be configured to use the first one. */
async function serveSecond(
  serve: (at: { readonly host: string; readonly port: number }) => Promise<Server>,
  host: string,
  { logger, secondPort }: RemotingEndpointOptions,
): Promise<Server | null> {
  if (secondPort === null) return null;
  try {
    return await serve({ host, port: secondPort });
  } catch (error) {
    if (!(error instanceof FatalError)) throw error;
    logger.info({ event: 'remoting.no_second_port', why: error.message }, 'Continuing without it');
    return null;
  }
}

/** Connections over the limit that are kept open to receive a refusal; further ones are closed at once. */
const REFUSED_MAX = 100;

/**
 * Invariant: `#open` has the connections that are served. At most `REFUSED_MAX` others stay open to be refused on
 * admission.
 */
class Clients {
  readonly #environment: Environment;
  readonly #connections: Shares;
  readonly #plainSends: PlainSends;
  readonly #sendSlots = new SendSlots();
  readonly #dropped: DroppedRequests;
  #toldAtMs = Number.NEGATIVE_INFINITY;
  readonly #open = new Map<Producer, AbortController>();
  readonly #port: FramePort;
  /** The connections of each address, oldest first. */
  readonly #arrivals = new SetMap<Producer>();
  #refusedCount = 0;

  constructor(environment: Environment, connections: Shares) {
    this.#environment = environment;
    this.#connections = connections;
    this.#port = new FramePort(environment.clock);
    this.#dropped = new DroppedRequests(environment);
    this.#plainSends = new PlainSends(environment);
  }

  admit(stream: Duplex): void {
    let seat = new ConnectionSeat(this.#connections, addressOf(stream));
    if (seat.refusal !== null && this.#closeStranger(seat.holder.user))
      seat = new ConnectionSeat(this.#connections, addressOf(stream));
    if (seat.refusal === null) this.#take(stream, seat);
    else if (this.#refusedCount < REFUSED_MAX) this.#refuse(stream, seat, seat.refusal);
    else stream.destroy();
  }

  lastSends(): readonly number[] {
    return [...this.#open.keys()].flatMap(({ sentAtMs }) => sentAtMs ?? []);
  }

  /**
   * Closes the oldest unauthenticated connection from the address. Behind a load balancer, such connections could lock
   * users out.
   */
  #closeStranger(address: string): boolean {
    if (this.#environment.access.mode !== 'enforce') return false;
    for (const each of this.#arrivals.get(address)) {
      this.#arrivals.delete(address, each);
      if (each.peer.seat.holder.user !== address) continue;
      each.peer.seat.leave();
      each.connection.cut();
      return true;
    }
    return false;
  }

  /** Answers any request with the reason for the refusal. */
  #refuse(stream: Duplex, { holder }: ConnectionSeat, why: string): void {
    const { clock, logger } = this.#environment;
    const remark = `${why} Use the other nodes too, or fewer clients.`;
    const answer = async (request: Frame) => {
      const error = busyRefusal(request, remark);
      if (error instanceof NoAnswer) return null;
      const busy = frameAnswer({ code: CODE.systemBusy, remark });
      return { ...busy, isWithheld: isWithheld(request, error) };
    };
    this.#refusedCount++;
    const connection = new FrameConnection(stream, {
      answer,
      refuse: answer,
      openMax: 1,
      port: this.#port,
      holder: () => holder,
      onClose: () => {
        this.#refusedCount--;
        timer.cancel();
      },
    });
    const timer = clock.setTimer(LIMITS.refusedMs, () => connection.cut());
    if (clock.monotonicMs() - this.#toldAtMs >= LIMITS.tellPeriodMs) {
      this.#toldAtMs = clock.monotonicMs();
      logger.warn({ event: 'remoting.full', countMax: this.#connections.held }, remark);
    }
  }

  #take(stream: Duplex, seat: ConnectionSeat): void {
    const [gone, polling] = [sharedAbortController(), sharedAbortController()];
    // A few kinds of call listen directly; openCallsMax bounds them.
    setMaxListeners(0, gone.signal, polling.signal);
    const recipient = new ProducerConnection();
    const peer: Peer = {
      recipient,
      latestSends: new LastSends(this.#sendSlots),
      waitedMs: 0,
      address: addressOf(stream),
      seat,
      certificate: verifiedIdentityOf(stream),
      heartbeat: null,
      program: { language: 'OTHER', version: 0 },
      signal: gone.signal,
      polling: polling.signal,
      commits: new Map(),
      notify: (code, fields, body) => connection.notify(code, new ObjectFields(fields), body),
      request: (code, fields, body, signal) =>
        connection.request(code, new ObjectFields(fields), body, signal),
    };
    // The user has too many connections. The refusal is written first.
    const dismiss = () => void this.#environment.clock.setTimer(0, () => connection.cut());
    const connection: FrameConnection = new FrameConnection(stream, {
      answer: (request) => {
        if (request.code === REQUEST_CODE.unregisterClient) recipient.onUnregister();
        if (isSend(request)) {
          recipient.onSend();
          producer.sentAtMs = this.#environment.clock.monotonicMs();
        }
        const answer = this.#answer(dispatch, request, peer);
        return seat.refusal === null ? answer : answer.finally(dismiss);
      },
      defer: (frame, view, nowMs) => waiting.defers(frame, view, nowMs),
      take: (frame, view) => this.#plainSends.take(frame, view, producer),
      openMax: LIMITS.openCallsMax,
      port: this.#port,
      holder: () => seat.holder,
      refuse: (request, why, isServed) =>
        this.#answerOfError(busyRefusal(request, why, isServed), request, peer),
      onClose: () => {
        this.#open.delete(producer);
        this.#arrivals.delete(address, producer);
        seat.leave();
        recipient.onClose();
        gone.abort();
        polling.abort();
        void this.#environment.members.left(peer);
      },
    });
    const producer = new Producer(connection, peer, recipient, (frame, handler) =>
      connection.handBack(frame, (request) => this.#answer(handler, request, peer)),
    );
    const waiting = new WaitingSends(this.#environment, producer);
    this.#open.set(producer, polling);
    const address = seat.holder.user;
    this.#arrivals.add(address, producer);
    // TLS connections are sockets too.
    if (stream instanceof Socket) stream.setTimeout(LIMITS.silenceMsMax, () => stream.destroy());
  }

  async close(): Promise<void> {
    const { clock } = this.#environment;
    for (const polling of this.#open.values()) polling.abort();
    const untilMs = clock.monotonicMs() + LIMITS.closeGraceMs;
    const isBusy = () => [...this.#open.keys()].some(({ connection }) => connection.openCount > 0);
    while (isBusy() && clock.monotonicMs() < untilMs) {
      await new Promise<void>((resolve) => clock.setTimer(LIMITS.closePauseMs, resolve));
    }
    for (const { connection } of [...this.#open.keys()]) connection.cut();
  }

  #answer(handler: Handler, request: Frame, peer: Peer): Promise<FrameAnswer | null> {
    const onError = (error: unknown) => this.#answerOfError(error, request, peer);
    try {
      return handler(request, peer, this.#environment).then(frameAnswer, onError);
    } catch (error) {
      // A handler may throw synchronously.
      return onError(error);
    }
  }

  async #answerOfError(error: unknown, request: Frame, peer: Peer): Promise<FrameAnswer | null> {
    const { code } = request;
    if (error instanceof NoAnswer) {
      const fields = { event: 'remoting.cut', code, peer: peer.address, why: error.message };
      const message = 'Closed a connection whose client could misread an error';
      this.#environment.logger.info(fields, message);
      return null;
    }
    const answer = answerOfError(error) ?? this.#answerOfBug(error, code);
    const refusal = { ...frameAnswer(answer), isWithheld: isWithheld(request, error) };
    if (refusal.isWithheld || isUnawaited(request))
      this.#dropped.onRefusal(request, answer, peer.address);
    const { access, clock } = this.#environment;
    await access.pacer.delayFor(error, { peer: peer.address, request }, clock);
    return refusal;
  }

  /** As at the gRPC port: a broken invariant ends the process, any other bug only its request. */
  #answerOfBug(error: unknown, code: number): Answer {
    if (error instanceof InvariantError || error instanceof FatalError) throw error;
    this.#environment.logger.error(
      { event: 'remoting.unexpected', code, err: error },
      'Request failed with an internal error',
    );
    return {
      code: CODE.systemError,
      remark: `Request ${code} failed for an unexpected reason; the broker's log has the details.`,
    };
  }
}

const NOTHING = new Uint8Array(0);

function frameAnswer({ code, remark, fields = {}, body = NOTHING }: Answer): FrameAnswer {
  return { code, remark: remark ?? null, fields: new ObjectFields(fields), body };
}

function addressOf(stream: Duplex): string {
  if (!(stream instanceof Socket)) return normalizedPeer('');
  return normalizedPeer(`${stream.remoteAddress ?? ''}:${stream.remotePort ?? 0}`);
}

function addressText({ host, port }: { readonly host: string; readonly port: number }): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

function listening(
  server: Server,
  { host, port }: { readonly host: string; readonly port: number },
): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      const isTaken = error.code === 'EADDRINUSE';
      const why = isTaken ? 'the port is taken by another process' : error.message;
      const message = `Cannot serve RocketMQ 4 clients on ${addressText({ host, port })}: ${why}`;
      const reason = isTaken ? 'addressInUse' : 'badConfiguration';
      reject(new FatalError(reason, message, { cause: error }));
    });
    server.listen(port, host, () => {
      server.removeAllListeners('error');
      resolve();
    });
  });
}
