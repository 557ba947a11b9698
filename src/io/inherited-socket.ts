/**
 * A listening socket that the service manager opened and keeps open across restarts. Clients that connect meanwhile
 * wait for the next process instead of being refused.
 */
import type { Duplex } from 'node:stream';

export interface InheritedSocket {
  /**
   * Starts accepting, including the connections that already wait. Call it once.
   *
   * @returns `host:port` of the socket
   */
  accept(take: (connection: Duplex) => void): Promise<string>;
  /** Stops accepting, so that new connections wait for the next process. Idempotent. */
  close(): void;
}
