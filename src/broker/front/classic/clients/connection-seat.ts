/** The place of a connection in the shares of its port. It counts for its address until a request proves a user. */
import type { Holder, Shares } from '../../../../base/shares.ts';
import type { Principal } from '../../access/access-gate.ts';
import { holderOf } from '../../access/holder.ts';

/** Invariant: the connection holds at most one seat, that of `holder`, and exactly while `#isTaken` is set. */
export class ConnectionSeat {
  holder: Holder;
  /** Why the connection is not served. */
  refusal: string | null;
  readonly #connections: Shares;
  readonly #address: string;
  #isSettled: boolean;
  #isTaken: boolean;

  /** @param address `ip:port` */
  constructor(connections: Shares, address: string) {
    this.#connections = connections;
    this.#address = address;
    this.holder = holderOf(null, address);
    this.refusal = connections.take(this.holder);
    this.#isTaken = this.refusal === null;
    this.#isSettled = !this.#isTaken;
  }

  /** The first user keeps the connection. @returns the refusal if that user has too many */
  moveTo(principal: Principal): string | null {
    if (this.#isSettled || principal.kind !== 'user') return this.refusal;
    this.leave();
    this.holder = holderOf(principal, this.#address);
    this.refusal = this.#connections.take(this.holder);
    this.#isTaken = this.refusal === null;
    return this.refusal;
  }

  /** Idempotent. */
  leave(): void {
    if (this.#isTaken) this.#connections.give(this.holder);
    this.#isTaken = false;
    this.#isSettled = true;
  }
}
