/**
 * One port for plain text and TLS. The first byte tells them apart: a TLS handshake begins with 0x16, and HTTP/2 with
 * the P of its preface. Official clients use TLS by default.
 */

import { constants, X509Certificate } from 'node:crypto';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  createServer as createTlsServer,
  type TLSSocket,
  type Server as TlsServer,
} from 'node:tls';
import { assert } from '../../../base/assert.ts';
import {
  type Chain,
  chainOf,
  endMsOf,
  labelOf,
  presentedChain,
  trustIn,
} from '../../certificate-chain.ts';
import { identityInAltNames, setVerifiedIdentity } from '../../certificate-identity.ts';
import { firstBytes } from '../../first-bytes.ts';
import {
  type ApplicationProtocol,
  type ConnectionAcceptor,
  type OpenAcceptor,
  TLS_ONLY,
  TLS_ONLY_STATUS,
} from '../../grpc-server.ts';
import type { CertificatePair } from '../../x509.ts';

/** Timeout for the first byte, and for a handshake. HTTP/2 clients speak first. */
const SILENCE_MS_MAX = 10_000;
/** Maximum connections of a port that are silent or in their handshake. Beyond it, the oldest is closed. */
export const HANDSHAKES_MAX = 4_096;
const TLS_HANDSHAKE = 0x16;
const HTTP2_PREFACE = 'PRI * HTTP/2.0';

export interface TlsAcceptorOptions {
  readonly certificate: CertificateSource;
  /** If given, clients are asked for a certificate. A client without a trusted one is admitted without an identity. */
  readonly clientAuthorities?: AuthoritySource | null;
  /** A revoked certificate counts as an untrusted one. */
  readonly revocations?: RevocationCheck;
  /** Whether connections in plain text are admitted too. Read for each connection. */
  readonly takesPlainText: boolean;
  /** Called for each plain-text connection. */
  readonly onPlainText?: (connection: Socket) => void;
  /** Called when a handshake fails, mostly because the client does not trust the certificate. */
  readonly onRefusedHandshake?: (from: string, why: string) => void;
  /** Called when a client presents an untrusted certificate, and so has no identity. */
  readonly onUntrustedClient?: (from: string, why: string) => void;
  /** Default 10 s. */
  readonly silenceMsMax?: number;
}

export interface CertificateSource {
  readonly current: CertificatePair;
  /** @returns a function that removes the listener */
  onChange(listener: (pair: CertificatePair) => void): () => void;
}

export interface AuthoritySource {
  /** PEM certificates. */
  readonly current: readonly string[];
  /** @returns a function that removes the listener */
  onChange(listener: () => void): () => void;
}

export interface RevocationCheck {
  /** @returns false if a certificate of the chain is revoked. Otherwise the connection is closed as soon as one is */
  admit(connection: Socket, chain: readonly X509Certificate[]): boolean;
}

export function createTlsAcceptor(options: TlsAcceptorOptions): ConnectionAcceptor {
  return {
    open: (admit, protocol = 'h2', refuse = nodeRefusal()) =>
      new TlsAcceptor(options, admit, protocol, refuse),
  };
}

class TlsAcceptor implements OpenAcceptor {
  readonly #options: TlsAcceptorOptions;
  readonly #silenceMsMax: number;
  readonly #admit: (connection: Duplex) => void;
  readonly #refuse: (connection: Duplex) => void;
  readonly #protocol: ApplicationProtocol;
  /** Created for the first handshake: it takes milliseconds, and most ports never see one. */
  #tls: TlsServer | null = null;
  /** Connections that have not been admitted, oldest first. */
  readonly #waiting = new Set<Socket>();
  /** Connections with an identity, and their certificate with its issuers. */
  readonly #identified = new Map<TLSSocket, Chain['path']>();
  readonly #stopListening: readonly (() => void)[];

  constructor(
    options: TlsAcceptorOptions,
    admit: (connection: Duplex) => void,
    protocol: ApplicationProtocol,
    refuse: (connection: Duplex) => void,
  ) {
    const { certificate, clientAuthorities = null, silenceMsMax = SILENCE_MS_MAX } = options;
    this.#options = options;
    this.#silenceMsMax = silenceMsMax;
    this.#admit = admit;
    this.#refuse = refuse;
    this.#protocol = protocol;
    this.#stopListening = [
      certificate.onChange((pair) => this.#tls?.setSecureContext(this.#context(pair))),
      ...(clientAuthorities === null
        ? []
        : [clientAuthorities.onChange(() => this.#trustOnly(clientAuthorities.current))]),
    ];
  }

  #createTlsServer(): TlsServer {
    const { clientAuthorities = null, onRefusedHandshake } = this.#options;
    const server = createTlsServer({
      ...this.#context(),
      ALPNProtocols: [this.#protocol],
      requestCert: clientAuthorities !== null,
      rejectUnauthorized: false,
      handshakeTimeout: this.#silenceMsMax,
    });
    server.on('secureConnection', (connection) => {
      for (const socket of this.#waiting) {
        if (isSameConnection(socket, connection)) this.#waiting.delete(socket);
      }
      // A connection that breaks is reported by its HTTP/2 session; without a listener it would end the process.
      connection.on('error', () => {});
      if (clientAuthorities !== null) this.#identify(connection, clientAuthorities.current);
      this.#admit(connection);
    });
    server.on('tlsClientError', (error, connection) => {
      onRefusedHandshake?.(connection.remoteAddress ?? 'a client that left', error.message);
      connection.destroy();
    });
    return server;
  }

  receive(connection: Duplex): void {
    assert(connection instanceof Socket, 'ports accept sockets');
    this.#waiting.add(connection);
    for (const oldest of this.#waiting) {
      if (this.#waiting.size <= HANDSHAKES_MAX) break;
      this.#waiting.delete(oldest);
      oldest.destroy();
    }
    // A `close` event follows each error. Without a listener, the error would end the process.
    connection.on('error', () => {});
    connection.once('close', () => this.#waiting.delete(connection));
    firstBytes(connection, this.#silenceMsMax, (bytes) => this.#sort(connection, bytes));
  }

  close(): void {
    for (const stop of this.#stopListening) stop();
    for (const socket of this.#waiting) socket.destroy();
  }

  #context({ cert, key } = this.#options.certificate.current) {
    const authorities = this.#options.clientAuthorities?.current;
    // A resumed session has the client's certificate without its intermediates, which may be revoked by now.
    const secureOptions = authorities === undefined ? 0 : constants.SSL_OP_NO_TICKET;
    // Without a list, even an empty one, Node parses all public authorities, which takes 40 ms.
    return { cert, key, secureOptions, ...trustIn(authorities ?? []) };
  }

  #identify(connection: TLSSocket, authorities: readonly string[]): void {
    const [leaf, ...issuers] = presentedChain(connection.getPeerCertificate(true));
    const identity = identityInAltNames(leaf?.subjectAltName);
    if (leaf === undefined || identity === null) return;
    const chain = chainOf(leaf, issuers, authorities.map(parsed));
    // OpenSSL has checked every expiry, except that of an intermediate that serves as the trusted authority.
    const hasExpired = chain.isAnchored && endMsOf(chain.path.at(-1) ?? leaf) <= Date.now();
    const isTrusted = connection.authorized && !hasExpired;
    if (!isTrusted || this.#options.revocations?.admit(connection, chain.path) === false) {
      const own = hasExpired ? 'CERT_HAS_EXPIRED' : 'CERT_REVOKED';
      const error = connection.authorized ? own : connection.authorizationError;
      this.#options.onUntrustedClient?.(
        connection.remoteAddress ?? '',
        `${labelOf(leaf)}: ${error}`,
      );
      return;
    }
    setVerifiedIdentity(connection, identity);
    this.#identified.set(connection, [leaf, ...issuers]);
    connection.once('close', () => this.#identified.delete(connection));
  }

  /** Removing an authority revokes its certificates, including on connections that are already open. */
  #trustOnly(authorities: readonly string[]): void {
    this.#tls?.setSecureContext(this.#context());
    const trusted = authorities.map(parsed);
    for (const [connection, [leaf, ...issuers]] of this.#identified) {
      if (!chainOf(leaf, issuers, trusted).isAnchored) connection.destroy();
    }
  }

  #sort(socket: Socket, bytes: Buffer): void {
    if (bytes[0] === TLS_HANDSHAKE) {
      this.#tls ??= this.#createTlsServer();
      this.#tls.emit('connection', socket);
    } else if (this.#protocol === 'http/1.1') {
      // Health probes use plain HTTP; the HTTP endpoint decides per path what needs TLS.
      this.#waiting.delete(socket);
      this.#admit(socket);
    } else if (this.#options.takesPlainText) {
      this.#waiting.delete(socket);
      this.#options.onPlainText?.(socket);
      this.#admit(socket);
    } else if (HTTP2_PREFACE.startsWith(bytes.toString('latin1', 0, HTTP2_PREFACE.length))) {
      this.#refuse(socket);
    } else {
      socket.end(`HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n${TLS_ONLY}\n`);
      socket.destroySoon();
    }
  }
}

function parsed(certificate: string | Buffer): X509Certificate {
  return new X509Certificate(certificate);
}

/** A TCP connection is identified by its two endpoints. */
function isSameConnection(a: Socket, b: Socket): boolean {
  return a.remotePort === b.remotePort && a.remoteAddress === b.remoteAddress;
}

/** Answers each call in plain text with the reason, so that a gRPC client can show it; then the session ends. */
function nodeRefusal(): (connection: Duplex) => void {
  const server = createHttp2Server();
  server.on('session', (session) => {
    session.setTimeout(SILENCE_MS_MAX, () => session.destroy());
  });
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => {});
    const status = { 'grpc-status': String(TLS_ONLY_STATUS), 'grpc-message': TLS_ONLY };
    stream.respond(
      { ':status': 200, 'content-type': 'application/grpc', ...status },
      { endStream: true },
    );
    stream.session?.close();
  });
  return (connection) => void server.emit('connection', connection);
}
