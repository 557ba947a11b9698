/** The messages that are being proposed. A retry waits for the outcome of the first attempt instead of racing it. */
import { InFlightMap } from '../../../../base/in-flight-map.ts';
import type { Attempt } from './pending-send.ts';

export type Claim = Pick<Attempt, 'idHash' | 'idKey' | 'who' | 'settled'>;

/** Claims by topic and id, then by sender. */
type SharedHash = Map<string, Map<string, Claim>>;

/**
 * Invariant: a claim is stored under the hash of its id from `add` until `release`. Callers check `get` first, so each
 * id and sender has one claim.
 */
export class Claims {
  /** Nearly every hash has one claim, whose id and sender are then never decoded. */
  readonly #byIdHash = new InFlightMap<number, Claim | SharedHash>();

  /** The outcome of the same sender's claim on the same id. */
  get(claim: Claim): Promise<void> | undefined {
    const known = this.#byIdHash.get(claim.idHash);
    if (known === undefined) return undefined;
    if (known instanceof Map) return known.get(claim.idKey)?.get(claim.who)?.settled;
    return known.idKey === claim.idKey && known.who === claim.who ? known.settled : undefined;
  }

  /** @returns whether any sender had claimed the id already */
  add(claim: Claim, settled: Promise<void>): boolean {
    claim.settled = settled;
    const known = this.#byIdHash.get(claim.idHash);
    if (known === undefined) {
      this.#byIdHash.set(claim.idHash, claim);
      return false;
    }
    const shared = known instanceof Map ? known : share(new Map(), known);
    const wasClaimed = shared.has(claim.idKey);
    this.#byIdHash.set(claim.idHash, share(shared, claim));
    return wasClaimed;
  }

  /** Waits for earlier claims, for a message that is stored outside a send. @returns the function that ends the claim */
  async take(claim: Claim): Promise<() => void> {
    for (let wait = this.get(claim); wait !== undefined; wait = this.get(claim)) await wait;
    let settle = (): void => {};
    const settled = new Promise<void>((resolve) => {
      settle = resolve;
    });
    this.add(claim, settled);
    return () => {
      this.release(claim);
      settle();
    };
  }

  release(claim: Claim): void {
    const known = this.#byIdHash.get(claim.idHash);
    if (known instanceof Map) {
      const senders = known.get(claim.idKey);
      if (senders?.get(claim.who) === claim) senders.delete(claim.who);
      if (senders?.size === 0) known.delete(claim.idKey);
      if (known.size > 0) return;
    } else if (known !== claim) return;
    this.#byIdHash.delete(claim.idHash);
  }
}

function share(shared: SharedHash, claim: Claim): SharedHash {
  return shared.set(claim.idKey, (shared.get(claim.idKey) ?? new Map()).set(claim.who, claim));
}
