/**
 * Connections to other nodes with TLS. Of the credentials of grpc-js they differ in three things: a changed file
 * of authorities counts from the next connection on, an IP address is checked without being sent as the server
 * name, which Node 26 refuses, and whoever does not take TLS yet can be spoken to in plain text.
 */
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { connect as connectTls, type SecureContext } from 'node:tls';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';

/** Of a handshake: two ways there and back. */
const HANDSHAKE_MS_MAX = 5_000;

type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>;
type ConnectorArguments = Parameters<ChannelCredentials['_createSecureConnector']>;

export interface TlsChannelOptions {
  /** Whom to trust; asked for each connection. */
  readonly context: () => SecureContext;
  /**
   * Told when there was no TLS with an address, and then plain text is spoken; null: there is no connection then.
   * Read for each connection.
   */
  readonly onPlainText: ((address: string, why: string) => void) | null;
  readonly onSecured?: (address: string) => void;
}

export function tlsChannelCredentials(options: TlsChannelOptions): ChannelCredentials {
  const { context, onSecured } = options;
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
          // A socket forgets it when it is closed.
          const { remoteAddress: host = '', remotePort: port = 0 } = socket;
          try {
            const secure = await secured(socket, address, context());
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

/** Rejects with what is wrong with the other side or its certificate. */
function secured(socket: Socket, address: string, secureContext: SecureContext): Promise<Socket> {
  const host = address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  const name = isIP(host) === 0 ? { servername: host } : {};
  return new Promise((resolve, reject) => {
    const secure = connectTls({ socket, secureContext, host, ...name, ALPNProtocols: ['h2'] });
    const fail = (error: Error): void => {
      socket.destroy();
      reject(error);
    };
    const late = (): void => fail(new Error(`no TLS handshake within ${HANDSHAKE_MS_MAX} ms`));
    secure.setTimeout(HANDSHAKE_MS_MAX, late);
    secure.once('error', fail);
    secure.once('close', () => fail(new Error('the connection was closed in the TLS handshake')));
    secure.once('secureConnect', () => {
      secure.setTimeout(0);
      secure.off('timeout', late);
      secure.off('error', fail);
      resolve(secure);
    });
  });
}

/** What has seen a TLS handshake is of no use for plain text. */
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
