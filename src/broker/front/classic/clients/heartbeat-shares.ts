/** Counts the last heartbeat of each connection against the shares of the port. */
import { type Lease, Shares } from '../../../../base/shares.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { CLASSIC_SHARES, REMOTING_LIMITS as LIMITS } from '../limits.ts';
import type { Heartbeat } from './heartbeat-body.ts';
import type { Peer } from './peer.ts';

interface Counted {
  readonly bytes: Lease;
  readonly memberships: Lease;
  sizeBytes: number;
}

/** Invariant: a connection is charged for exactly one heartbeat, the last that was accepted, until `release`. */
export class HeartbeatShares {
  readonly #bytes = new Shares(CLASSIC_SHARES.heartbeats);
  readonly #memberships = new Shares(CLASSIC_SHARES.memberships);
  readonly #counted = new WeakMap<Peer, Counted>();

  get membershipCount(): number {
    return this.#memberships.held;
  }

  /** Counts it in place of the earlier one. @throws BrokerError busy, and then changes nothing */
  count(peer: Peer, heartbeat: Heartbeat): void {
    const { holder } = peer.seat;
    const own = this.#counted.get(peer) ?? {
      bytes: this.#bytes.lease(holder),
      memberships: this.#memberships.lease(holder),
      sizeBytes: 0,
    };
    this.#counted.set(peer, own);
    // Shrink the byte lease only at the end: if the memberships are refused, growing it back could be refused too.
    const refusal =
      own.bytes.resize(Math.max(own.sizeBytes, heartbeat.sizeBytes)) ??
      own.memberships.resize(membershipCountOf(heartbeat));
    if (refusal === null) own.sizeBytes = heartbeat.sizeBytes;
    own.bytes.resize(own.sizeBytes);
    if (refusal !== null) throw new BrokerError('busy', refusal);
  }

  release(peer: Peer): void {
    const own = this.#counted.get(peer);
    own?.bytes.resize(0);
    own?.memberships.resize(0);
    this.#counted.delete(peer);
  }
}

function membershipCountOf({ clientId, consumerGroups, producerGroups }: Heartbeat): number {
  const idBytes = Buffer.byteLength(clientId);
  let count = 0;
  for (const group of [...consumerGroups.keys(), ...producerGroups])
    count += Math.ceil((idBytes + Buffer.byteLength(group)) / LIMITS.membershipSizeBytes);
  return count;
}
