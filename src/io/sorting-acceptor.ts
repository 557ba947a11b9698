/** One port for HTTP/2 and another protocol: the first byte of a connection tells which it is. */
import type { Duplex } from 'node:stream';
import { firstBytes } from './first-bytes.ts';
import type { ConnectionAcceptor, OpenAcceptor } from './grpc-server.ts';

const SILENCE_MS_MAX = 10_000;

export interface SortingAcceptorOptions {
  /** An acceptor that runs before the sorting, and may terminate TLS. */
  readonly acceptor: ConnectionAcceptor | null;
  readonly isOther: (firstByte: number) => boolean;
  /** Receives the connections of the other protocol. They close with the port. */
  readonly admitOther: (connection: Duplex) => void;
}

export function createSortingAcceptor({
  acceptor,
  isOther,
  admitOther,
}: SortingAcceptorOptions): ConnectionAcceptor {
  return {
    open: (admit): OpenAcceptor => {
      const others = new Set<Duplex>();
      const sort = (connection: Duplex): void => {
        others.add(connection);
        connection.once('close', () => others.delete(connection));
        // A `close` event follows each error. Without a listener, the error would end the process.
        connection.on('error', () => {});
        firstBytes(connection, SILENCE_MS_MAX, (bytes) => {
          if (isOther(bytes[0] ?? 0)) {
            admitOther(connection);
            return;
          }
          others.delete(connection);
          admit(connection);
        });
      };
      const before = acceptor?.open(sort) ?? null;
      return {
        receive: (connection) => {
          if (before === null) sort(connection);
          else before.receive(connection);
        },
        close: () => {
          before?.close();
          for (const connection of others) connection.destroy();
        },
      };
    },
  };
}
