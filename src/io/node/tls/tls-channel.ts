/**
 * TLS for connections to other nodes. It differs from the credentials of grpc-js in three ways: changed authorities
 * apply from the next connection on; an IP address is verified without being sent as the server name, which Node 26
 * refuses; and it can fall back to plain text for a node that has no TLS yet.
 */
import { X509Certificate } from 'node:crypto';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { connect as connectTls, type SecureContext } from 'node:tls';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
import { labelOf, presentedChain } from '../../certificate-chain.ts';
import type { RevocationCheck } from './tls-acceptor.ts';

/** A handshake takes two round trips. */
const HANDSHAKE_MS_MAX = 5_000;

type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>;
type ConnectorArguments = Parameters<ChannelCredentials['_createSecureConnector']>;

export interface TlsChannelOptions {
  /** The trusted authorities. Called for each connection. */
  readonly context: () => SecureContext;
  /**
   * Called when a handshake fails, before the fallback to plain text; null disables the fallback. Read for each
   * connection.
   */
  readonly onPlainText: ((address: string, why: string) => void) | null;
  readonly revocations?: RevocationCheck;
  readonly onSecured?: (address: string) => void;
}

export function tlsChannelCredentials(options: TlsChannelOptions): ChannelCredentials {
  const { context, onSecured, revocations } = options;
  const plainText = credentials.createInsecure();
  // The library takes instances of its own class only, and does not export it.
  const own: ChannelCredentials = Object.assign(credentials.createFromSecureContext(context()), {
    _isSecure: () => true,
    _equals: (other: ChannelCredentials) => other === own,
    _createSecureConnector: (...given: ConnectorArguments): Connector => {
      const [{ path: address }] = given;
      const plain = plainText._createSecureConnector(...given);
      return {
        ...plain,
        connect: async (socket) => {
          // A closed socket no longer reports its address.
          const { remoteAddress: host = '', remotePort: port = 0 } = socket;
          try {
            const secure = await secured(socket, address, context(), revocations);
            onSecured?.(address);
            return { socket: secure, secure: true };
          } catch (error) {
            const { onPlainText } = options;
            if (onPlainText === null || !(error instanceof Error)) throw error;
            onPlainText(address, error.message);
            return plain.connect(await connectedTo(host, port));
          }
        },
      };
    },
  });
  return own;
}

/** Rejects if the handshake or the verification of the certificate fails. */
function secured(
  socket: Socket,
  address: string,
  secureContext: SecureContext,
  revocations: RevocationCheck | undefined,
): Promise<Socket> {
  const host = address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  const name = isIP(host) === 0 ? { servername: host } : {};
  return new Promise((resolve, reject) => {
    const secure = connectTls({ socket, secureContext, host, ...name, ALPNProtocols: ['h2'] });
    let presented = '';
    // This runs before the verification, because a refused socket no longer has the certificate.
    secure.prependOnceListener('secure', () => {
      const { raw } = secure.getPeerCertificate();
      if (raw !== undefined)
        presented = `; its certificate is ${labelOf(new X509Certificate(raw))}`;
    });
    const fail = (error: Error): void => {
      socket.destroy();
      reject(presented === '' ? error : new Error(error.message + presented, { cause: error }));
    };
    const late = (): void => fail(new Error(`no TLS handshake within ${HANDSHAKE_MS_MAX} ms`));
    secure.setTimeout(HANDSHAKE_MS_MAX, late);
    secure.once('error', fail);
    secure.once('close', () => fail(new Error('the connection was closed in the TLS handshake')));
    secure.once('secureConnect', () => {
      if (revocations?.admit(secure, presentedChain(secure.getPeerCertificate(true))) === false)
        return fail(new Error('certificate revoked'));
      secure.setTimeout(0);
      secure.off('timeout', late);
      secure.off('error', fail);
      resolve(secure);
    });
  });
}

/** Opens a new socket, because one that attempted TLS cannot carry plain text. */
function connectedTo(host: string, port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connectTcp({ host, port, noDelay: true });
    socket.once('error', reject);
    socket.once('connect', () => {
      socket.off('error', reject);
      resolve(socket);
    });
  });
}
