/** The port for RocketMQ 5 clients: its connections pass the acceptor, and then the HTTP/2 transport calls the handlers (ADR-11). */
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { assert, InvariantError } from '../../../base/assert.ts';
import type { ConnectionAcceptor, OpenAcceptor } from '../../../io/grpc-server.ts';
import { serviceDefinition } from '../../../protocol/schema.ts';
import type { CloseReason } from '../../../rpc/close-reasons.ts';
import { COPIED_BYTES_MAX, type Method, type Service } from '../../../rpc/http2/service.ts';
import { type ClosureListener, Http2Sockets } from '../../../rpc/http2-sockets.ts';
import { inflateMessage } from '../../../rpc/inflate.ts';
import { normalizedPeer } from './addresses.ts';
import { CALLER_HEADERS } from './caller.ts';
import { callKeyOf } from './clients/held-deliveries.ts';
import { CREDENTIAL_HEADERS, recordUnseenGuess, userOf } from './credentials.ts';
import type { Environment } from './environment.ts';
import { CLOSURE_WARNING_PERIOD_MS } from './limits.ts';
import { PlainTextRefusals } from './plain-text-refusals.ts';
import { BUSY, sendIntake } from './waiting-sends.ts';

const SERVICE = 'apache.rocketmq.v2.MessagingService';

/** By the name of the method. Each takes the call that the service declares for it. */
export type Handlers = Readonly<Record<string, (call: never) => void>>;

export class Port {
  readonly #environment: Environment;
  readonly #sockets: Http2Sockets;
  readonly #refusals: PlainTextRefusals;
  readonly #acceptor: OpenAcceptor | null;

  constructor(environment: Environment, handlers: Handlers, acceptor: ConnectionAcceptor | null) {
    this.#environment = environment;
    const [service, onClosure] = [serviceOf(environment, handlers), closureReporter(environment)];
    this.#sockets = new Http2Sockets(service, environment.clock, onClosure);
    this.#refusals = new PlainTextRefusals(environment.clock, service.onBug, onClosure);
    const refuse = withPeer((socket, peer) => this.#refusals.admit(socket, peer));
    this.#acceptor = acceptor?.open(this.#admit, 'h2', refuse) ?? null;
  }

  receive(connection: Duplex): void {
    if (this.#acceptor === null) this.#admit(connection);
    else this.#acceptor.receive(connection);
  }

  /** Resolves when every open call has ended and its answer is written. */
  drain(): Promise<void> {
    this.#acceptor?.close();
    return this.#sockets.drain();
  }

  destroy(): void {
    this.#sockets.destroy();
    this.#refusals.destroy();
  }

  readonly #admit = withPeer((socket, peer) => {
    const onClosed = this.#environment.connections.add(peer);
    const wire = this.#sockets.admit(socket, peer);
    socket.once('close', () => onClosed(wire.parting));
  });
}

function withPeer(take: (socket: Socket, peer: string) => void): (socket: Duplex) => void {
  return (socket) => {
    assert(socket instanceof Socket, 'ports accept sockets');
    // The client disconnected while its connection was being accepted.
    if (socket.destroyed || socket.remoteAddress === undefined) socket.destroy();
    else take(socket, `${socket.remoteAddress}:${socket.remotePort}`);
  };
}

function closureReporter({ clock, counters, logger }: Environment): ClosureListener {
  const warnedAtMs = new Map<CloseReason, number>();
  return (peer, { reason, why }) => {
    const count = counters.countClosure(reason);
    const nowMs = clock.monotonicMs();
    if (nowMs - (warnedAtMs.get(reason) ?? Number.NEGATIVE_INFINITY) < CLOSURE_WARNING_PERIOD_MS)
      return;
    warnedAtMs.set(reason, nowMs);
    const fields = {
      event: 'grpc.connection_closed',
      reason,
      why,
      from: normalizedPeer(peer),
      count,
    };
    logger.warn(fields, 'Closed the connection of a gRPC client');
  };
}

function serviceOf(environment: Environment, handlers: Handlers): Service {
  const { access, counters, held, largeRequests, logger } = environment;
  const methods = new Map<string, Method>();
  for (const [name, method] of Object.entries(serviceDefinition(SERVICE))) {
    const serve = handlers[name];
    if (serve === undefined) continue;
    const busy = name === 'sendMessage' ? method.responseSerialize(BUSY) : null;
    methods.set(method.path, {
      ...(busy !== null && { intake: sendIntake(environment) }),
      kind: method.requestStream ? 'duplex' : method.responseStream ? 'serverStream' : 'unary',
      decode: (bytes) => largeRequests.decode(method, bytes),
      encode: (response) =>
        (response === BUSY ? busy : null) ??
        method.responseSerializeShared(response, COPIED_BYTES_MAX),
      serve: serve as Method['serve'],
    });
  }
  return {
    methods,
    metadataNames: [...CALLER_HEADERS, ...CREDENTIAL_HEADERS],
    userOf: (call) => userOf(access, call),
    onUnauthenticatedEnd: (call) => recordUnseenGuess(access, call),
    onUnread: (peer, callId) => held.onUnread(callKeyOf(peer, callId)),
    inflate: inflateMessage,
    onBug: (error) => {
      // The transport's own invariants throw plain errors, so this is about the broker's state.
      if (error instanceof InvariantError) throw error;
      counters.unexpectedErrors++;
      logger.error(
        { event: 'grpc.unexpected', err: error },
        'A call failed with an internal error',
      );
    },
  };
}
