/**
 * Connections to one address, enough of them that cancelled calls end none. A cancelled call is a reset of its
 * stream, and an HTTP/2 server ends a connection, with all calls on it, that sends more than 1,000 resets in a
 * burst. (nghttp2 does so against floods; Node 20 cannot set the limit.)
 *
 * Invariant: a connection has not more than `RESETS_MAX` calls that are open or were cancelled, so all of them
 * may be cancelled at any time.
 */
import { assert } from '../base/assert.ts';

/** Below the server's 1,000, to leave room for the library's own resets. */
export const RESETS_MAX = 900;

/** One call's slot on a connection. */
export interface CallSeat<Connection> {
  readonly connection: Connection;
  /** Called once, when the call is over. */
  leave(how: 'answered' | 'cancelled'): void;
}

interface Entry<Connection> {
  readonly connection: Connection;
  openCount: number;
  cancelledCount: number;
}

export class CallConnections<Connection extends { close(): void }> {
  readonly #connect: () => Connection;
  /** Calls take the first one with a free seat, so that the others become idle. */
  readonly #entries = new Set<Entry<Connection>>();

  constructor(connect: () => Connection) {
    this.#connect = connect;
  }

  take(): CallSeat<Connection> {
    const entry = [...this.#entries].find(hasSeat) ?? this.#open();
    entry.openCount++;
    return { connection: entry.connection, leave: (how) => this.#leave(entry, how) };
  }

  close(): void {
    for (const { connection } of this.#entries) connection.close();
    this.#entries.clear();
  }

  #open(): Entry<Connection> {
    const entry = { connection: this.#connect(), openCount: 0, cancelledCount: 0 };
    this.#entries.add(entry);
    return entry;
  }

  #leave(entry: Entry<Connection>, how: 'answered' | 'cancelled'): void {
    assert(entry.openCount > 0, 'a call leaves once');
    entry.openCount--;
    if (how === 'cancelled') entry.cancelledCount++;
    // Close a connection that is idle and has used up its resets.
    if (entry.openCount > 0 || hasSeat(entry) || !this.#entries.delete(entry)) return;
    entry.connection.close();
  }
}

function hasSeat({ openCount, cancelledCount }: Entry<unknown>): boolean {
  return openCount + cancelledCount < RESETS_MAX;
}
