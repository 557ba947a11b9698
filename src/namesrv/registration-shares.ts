/** Counts the registration that the route table keeps of each node. It counts for the address that first registered the node. */
import { anonymousAt, type Bound, estimatedBytesOf, type Lease, Shares } from '../base/shares.ts';
import type { NodeName, Registration } from '../protocol/nodes/name-server.ts';
import { REGISTRATION_SIZE_BYTES, TOPIC_SIZE_BYTES } from './limits.ts';

interface Counted {
  readonly lease: Lease;
  /** What the registration in the table counts; 0 if there is none. */
  amount: number;
}

export class RegistrationShares {
  readonly #shares: Shares;
  readonly #counted = new Map<string, Counted>();

  constructor(bound: Bound) {
    this.#shares = new Shares(bound);
  }

  /** Makes room for it, until `settle`. @param peer `ip:port` @returns the refusal */
  reserve(registration: Registration, peer: string): string | null {
    const own = this.#counted.get(keyOf(registration)) ?? {
      lease: this.#shares.lease({ user: anonymousAt(peer) }),
      amount: 0,
    };
    const refusal = own.lease.resize(Math.max(own.amount, amountOf(registration)));
    if (refusal === null) this.#counted.set(keyOf(registration), own);
    return refusal;
  }

  /** @param kept what the table now has of the node */
  settle(node: NodeName, kept: Registration | null): void {
    const own = this.#counted.get(keyOf(node));
    if (own === undefined) return;
    own.amount = kept === null ? 0 : amountOf(kept);
    own.lease.resize(own.amount);
    if (kept === null) this.#counted.delete(keyOf(node));
  }
}

function amountOf(registration: Registration): number {
  const sizeBytes = estimatedBytesOf(registration) + registration.topics.length * TOPIC_SIZE_BYTES;
  return Math.ceil(sizeBytes / REGISTRATION_SIZE_BYTES);
}

function keyOf({ cluster, group, nodeId }: NodeName): string {
  return JSON.stringify([cluster, group, nodeId]);
}
