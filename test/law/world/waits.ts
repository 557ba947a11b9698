/** The points at which production code waits for a port. Any one wait can be held, which parts a decision from its effect. */

export const PORTS = [
  /** Its entry does not commit, and so no later one does. */
  'proposal',
  /** A read of the log. */
  'read',
  /** The confirmation that a node still leads. */
  'barrier',
  /** A call to the leader, or to another broker group. Later calls on its connection wait behind it. */
  'call',
  /** The result of a service of the broker group, on its way to an endpoint or to another node. */
  'result',
  /** A client's request, and the answer to it. Each holds up its connection. */
  'request',
  'answer',
] as const;
export type Port = (typeof PORTS)[number];

export interface Trap {
  readonly port: Port;
  /** @param name tells the waits at a port apart, as `offsetSave` does @returns resolves when the wait may end; null: it is not held */
  hold(name: string): Promise<void> | null;
}

export class Waits {
  trap: Trap | null = null;

  /** Callers await only what is held, so that the trap alone changes a schedule. */
  hold(port: Port, nameOf: () => string): Promise<void> | null {
    return this.trap?.port === port ? this.trap.hold(nameOf()) : null;
  }
}
