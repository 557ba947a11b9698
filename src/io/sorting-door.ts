/** One port for HTTP/2 and another protocol: the first byte of a connection tells which it is. */
import type { Duplex } from 'node:stream';
import { firstBytes } from './first-bytes.ts';
import type { ConnectionDoor, OpenDoor } from './grpc-server.ts';

const SILENCE_MS_MAX = 10_000;

export interface SortingDoorOptions {
  /** Runs before this one, and may terminate TLS. */
  readonly door: ConnectionDoor | null;
  readonly isOther: (firstByte: number) => boolean;
  /** Receives the connections of the other protocol. They close with the port. */
  readonly admitOther: (connection: Duplex) => void;
}

export function createSortingDoor({
  door,
  isOther,
  admitOther,
}: SortingDoorOptions): ConnectionDoor {
  return {
    open: (admit): OpenDoor => {
      const others = new Set<Duplex>();
      const sort = (connection: Duplex): void => {
        others.add(connection);
        connection.once('close', () => others.delete(connection));
        // Its close follows; without a listener the error would end the process.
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
      const before = door?.open(sort) ?? null;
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
