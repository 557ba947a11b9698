/**
 * gRPC over HTTP/2 for the server's side of one port (ADR-11): its connections, and the bounds that they share. This folder
 * is pure. The caller moves bytes between each connection and its socket, and calls `tick` every TICK_MS.
 */
import { type Bound, largestHolders, Shares } from '../../base/shares.ts';
import type { PortMemory } from './allowance.ts';
import { Connection, type Port, type Wire } from './connection.ts';
import { ERROR, excess } from './frames.ts';
import { Inflations } from './inflations.ts';
import {
  PORT_HELD_BYTES_MAX,
  PORT_SHARES,
  STRANGERS_HELD_BYTES_MAX,
  STRANGERS_MAX,
} from './limits.ts';
import { type Slots, slotsFor } from './request-head.ts';
import type { Service } from './service.ts';

export class Transport implements Port {
  readonly service: Service;
  readonly slots: Slots;
  readonly memory: PortMemory = { heldBytes: 0, strangersHeldBytes: 0 };
  readonly inflations = new Inflations();
  readonly calls: Shares;
  readonly streams: Shares;
  readonly blockedUploads: Shares;
  readonly #authenticated: Shares;
  readonly #connections = new Set<Connection>();
  /** Oldest first. */
  readonly #strangers = new Set<Connection>();

  constructor(service: Service, bounds: Record<keyof typeof PORT_SHARES, Bound> = PORT_SHARES) {
    this.calls = new Shares(bounds.calls);
    this.streams = new Shares(bounds.streams);
    this.blockedUploads = new Shares(bounds.blockedUploads);
    this.#authenticated = new Shares(bounds.connections);
    this.service = service;
    this.slots = slotsFor(service.metadataNames);
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  connect(wire: Wire): Connection {
    const connection = new Connection(this, wire);
    this.#connections.add(connection);
    this.#strangers.add(connection);
    if (this.#strangers.size > STRANGERS_MAX) {
      const [oldest] = this.#strangers;
      oldest?.fail(ERROR.enhanceYourCalm, 'The port has too many connections');
    }
    return connection;
  }

  tick(nowMs: number): void {
    for (const connection of this.#connections) connection.tick(nowMs);
    this.shed();
  }

  drain(): void {
    for (const connection of this.#connections) connection.drain();
  }

  onAuthenticated(connection: Connection): void {
    const refusal = this.#authenticated.take(connection);
    if (refusal !== null) throw excess(`The port has too many connections. ${refusal}`);
    this.#strangers.delete(connection);
  }

  onClosed(connection: Connection): void {
    if (!this.#strangers.delete(connection)) this.#authenticated.give(connection);
    this.#connections.delete(connection);
  }

  shed(): void {
    const { memory } = this;
    if (memory.strangersHeldBytes > STRANGERS_HELD_BYTES_MAX)
      closeLargest(this.#strangers, STRANGERS_HELD_BYTES_MAX);
    if (memory.heldBytes > PORT_HELD_BYTES_MAX)
      closeLargest(this.#connections, PORT_HELD_BYTES_MAX);
  }
}

function closeLargest(connections: ReadonlySet<Connection>, sizeBytesMax: number): void {
  const why = 'The port is out of memory, and this connection uses the most';
  for (const each of largestHolders(connections, sizeBytesMax))
    each.fail(ERROR.enhanceYourCalm, why);
}
