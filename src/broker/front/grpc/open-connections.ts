/** Finds the connection of a call: a handler knows only the peer's address. */
import { sharedAbortController } from '../../../base/abort-listeners.ts';
import type { Parting } from '../../../rpc/http2-sockets.ts';
import { normalizedPeer } from './addresses.ts';

/** Invariant: an address maps to its newest connection. The close of an older one leaves that entry alone. */
export class OpenConnections {
  readonly #byPeer = new Map<string, AbortSignal>();

  /** @returns the function to call when the connection has closed */
  add(address: string): (parting: Parting) => void {
    const peer = normalizedPeer(address);
    // It has one listener for each quota that counts the connection.
    const closed = sharedAbortController();
    this.#byPeer.set(peer, closed.signal);
    return (parting) => {
      if (this.#byPeer.get(peer) === closed.signal) this.#byPeer.delete(peer);
      closed.abort(parting);
    };
  }

  /** Aborts when the connection closes, with its `Parting`. */
  signalOf(peer: string): AbortSignal {
    return this.#byPeer.get(peer) ?? this.#byPeer.get(normalizedPeer(peer)) ?? AbortSignal.abort();
  }
}
