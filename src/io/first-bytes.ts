/** Looks at the first bytes of a connection to detect its protocol. */
import type { Duplex } from 'node:stream';

/** A plain or TLS socket. */
type Connection = Duplex & { setTimeout?: (ms: number) => void };

/** Reads the first bytes and puts them back for the next reader. Closes the connection if none arrive. */
export function firstBytes(
  connection: Connection,
  silenceMsMax: number,
  take: (bytes: Buffer) => void,
): void {
  const end = (): void => {
    connection.destroy();
  };
  const onReadable = (): void => {
    const bytes: Buffer | null = connection.read();
    if (bytes === null) return;
    connection.off('readable', onReadable);
    connection.off('end', end);
    connection.off('timeout', end);
    connection.setTimeout?.(0);
    connection.unshift(bytes);
    take(bytes);
  };
  connection.on('readable', onReadable);
  connection.on('end', end);
  connection.on('timeout', end);
  connection.setTimeout?.(silenceMsMax);
}
