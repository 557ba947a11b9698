/**
 * The gRPC servers of the Raft port and of name servers: that of grpc-js, behind a listener of our own. So an acceptor sees
 * each connection first, and calls learn the identity in its certificate.
 */
import type { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  type ChannelOptions,
  Server,
  type ServerCredentials,
  ServerInterceptingCall,
  type ServerInterceptor,
} from '@grpc/grpc-js';
import { assert } from '../base/assert.ts';
import {
  IDENTITY_HEADER,
  identityInAltNames,
  identityUri,
  verifiedIdentityOf,
} from './certificate-identity.ts';
import { listenUnread } from './tcp-listener.ts';

/** TLS, every acceptor and HTTP/2 each wait for a connection to close. From 11 listeners on, Node.js would warn of a leak. */
const CONNECTION_LISTENERS_MAX = 20;

export interface GrpcServerOptions extends ChannelOptions {
  /** Default: every connection is HTTP/2 in plain text. */
  readonly acceptor?: ConnectionAcceptor | null;
  readonly interceptor?: ServerInterceptor;
}

/** Inspects a connection before HTTP/2 gets it, and may terminate TLS. */
export interface ConnectionAcceptor {
  /**
   * For each connection, calls `admit` with the socket or its decrypted stream, or closes it.
   *
   * @param refuse gets HTTP/2 in plain text where TLS is required, and must answer with TLS_ONLY. Default: `node:http2` does
   * @returns the receiver for the connections of one server
   */
  open(
    admit: (connection: Duplex) => void,
    protocol?: ApplicationProtocol,
    refuse?: (connection: Duplex) => void,
  ): OpenAcceptor;
}

export const TLS_ONLY = 'this port takes TLS only';
/** gRPC's FAILED_PRECONDITION, which clients do not retry. */
export const TLS_ONLY_STATUS = 9;

/** ALPN name; `h2` by default. */
export type ApplicationProtocol = 'h2' | 'http/1.1';

export interface OpenAcceptor {
  receive(connection: Duplex): void;
  /** Closes the connections not yet admitted, which would keep the server from closing. Idempotent. */
  close(): void;
}

export function createGrpcServer(options: GrpcServerOptions): Server {
  return new AcceptingServer(options);
}

class AcceptingServer extends Server {
  readonly #acceptor: ConnectionAcceptor | null;
  /** The URI of each verified identity, by the `address:port` of its connection. */
  readonly #identities: Map<string, string>;
  /** grpc-js finds its connections through channelz. Without it, `forceShutdown` would leave them open. */
  readonly #connections = new Set<Duplex>();
  readonly #stops: (() => void)[] = [];

  constructor({ acceptor = null, interceptor, ...options }: GrpcServerOptions) {
    const identities = new Map<string, string>();
    const interceptors = [identifying(identities), ...(interceptor ? [interceptor] : [])];
    // Nothing reads the statistics of channelz, and each call would pay for them.
    super({ ...options, 'grpc.enable_channelz': 0, interceptors });
    this.#acceptor = acceptor;
    this.#identities = identities;
  }

  /** @param address `host:port` */
  override bindAsync(
    address: string,
    credentials: ServerCredentials,
    done: (error: Error | null, port: number) => void,
  ): void {
    const [, host = '', port] = /^\[?(.+?)\]?:(\d+)$/.exec(address) ?? [];
    const injector = this.createConnectionInjector(credentials);
    const admit = (connection: Duplex): void => {
      if (connection.destroyed) return;
      this.#track(connection);
      injector.injectConnection(connection);
    };
    const open = this.#acceptor?.open(admit, 'h2') ?? null;
    const receive = (socket: Socket) =>
      open === null ? admit(socket.resume()) : open.receive(socket);
    this.#stops.push(() => open?.close());
    // The client reports a connection that could not be accepted.
    listenUnread({ host, port: Number(port) }, receive, () => {}).then(
      (listener) => {
        this.#stops.push(listener.close);
        done(null, listener.port);
      },
      (error: Error) => done(error, 0),
    );
  }

  override tryShutdown(done: (error?: Error) => void): void {
    this.#stopAccepting();
    super.tryShutdown(done);
  }

  override forceShutdown(): void {
    this.#stopAccepting();
    super.forceShutdown();
    for (const connection of this.#connections) connection.destroy();
  }

  #stopAccepting(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  #track(connection: Duplex): void {
    this.#connections.add(connection.setMaxListeners(CONNECTION_LISTENERS_MAX));
    connection.once('close', () => this.#connections.delete(connection));
    const identity = verifiedIdentityOf(connection);
    if (identity === null || !(connection instanceof Socket)) return;
    const peer = `${connection.remoteAddress}:${connection.remotePort}`;
    this.#identities.set(peer, identityUri(identity));
    connection.once('close', () => this.#identities.delete(peer));
  }
}

function identifying(identities: ReadonlyMap<string, string>): ServerInterceptor {
  return (_, call) => {
    const uri = identities.get(call.getPeer());
    // Behind a load balancer two connections can report one address, so the call's own certificate must agree.
    const own = uri && identityInAltNames(call.getAuthContext().sslPeerCertificate?.subjectaltname);
    if (!own || identityUri(own) !== uri) return new ServerInterceptingCall(call);
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata: (metadata, pass) => {
            metadata.set(IDENTITY_HEADER, uri);
            pass(metadata);
          },
        }),
    });
  };
}

interface ListeningServer extends EventEmitter {
  close(callback?: (error?: Error) => void): unknown;
}

/** Routes the connections of an HTTP/1 or HTTP/2 server through the acceptor. */
export function putInFront(
  server: ListeningServer,
  acceptor: ConnectionAcceptor,
  protocol: ApplicationProtocol = 'h2',
): void {
  const [accept, ...others] = server.listeners('connection');
  assert(accept !== undefined, 'a listener accepts the connections');
  assert(others.length === 0, 'only one listener accepts the connections');
  const open = acceptor.open((connection) => accept.call(server, connection), protocol);
  server.removeAllListeners('connection');
  server.on('connection', (connection) => open.receive(connection));
  const close = server.close.bind(server);
  server.close = (callback) => {
    open.close();
    return close(callback);
  };
}
