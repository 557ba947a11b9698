/** Finds the connection of a call: gRPC gives a handler only the peer's address. */
import { setMaxListeners } from 'node:events';
import type { GrpcSession } from '../../../io/grpc-server.ts';
import { normalizedPeer } from './addresses.ts';

export class OpenConnections {
  readonly #byPeer = new Map<string, AbortSignal>();

  add(session: GrpcSession): void {
    if (session.destroyed) return;
    const { remoteAddress, remotePort } = session.socket;
    const peer = normalizedPeer(`${remoteAddress}:${remotePort}`);
    const closed = new AbortController();
    // One listener for each quota that counts the connection.
    setMaxListeners(0, closed.signal);
    this.#byPeer.set(peer, closed.signal);
    session.once('close', () => {
      if (this.#byPeer.get(peer) === closed.signal) this.#byPeer.delete(peer);
      closed.abort();
    });
  }

  /** Aborts when the connection closes. */
  signalOf(peer: string): AbortSignal {
    return this.#byPeer.get(normalizedPeer(peer)) ?? AbortSignal.abort();
  }
}
