/**
 * A node may serve as leader only once a no-op of its term is applied here. Then everything that earlier leaders
 * committed is applied too (Raft 5.4.2), and derived state is exact. Below the served feature level it may propose
 * from then on, to raise the level, but does not serve.
 */
import { assert } from '../base/assert.ts';
import type { Term } from '../base/units.ts';
import type { Leadership } from './replica.ts';

export class LeadershipGate {
  readonly #listeners: ((leadership: Leadership | null) => void)[] = [];
  /** The term in which this node leads, whether or not it serves yet; null: it does not lead. */
  #leadingTerm: Term | null = null;
  #exactTerm: Term | null = null;
  #leadership: Leadership | null = null;
  gainedCount = 0;

  get leadership(): Leadership | null {
    return this.#leadership;
  }

  /** The term in which this node leads, once its no-op is applied. */
  get exactTerm(): Term | null {
    return this.#exactTerm;
  }

  onChange(listener: (leadership: Leadership | null) => void): void {
    this.#listeners.push(listener);
  }

  onRole(isLeader: boolean, term: Term): void {
    this.#leadingTerm = isLeader ? term : null;
    if (this.#exactTerm !== null) {
      assert(this.#exactTerm === this.#leadingTerm, 'lost leadership is taken back first');
    }
  }

  onNoopApplied(term: Term): void {
    if (term === this.#leadingTerm) this.#exactTerm = term;
  }

  /** Call it whenever the applied state has the served feature level. */
  open(): void {
    if (this.#exactTerm === null || this.#leadership !== null) return;
    this.gainedCount++;
    this.#leadership = { term: this.#exactTerm };
    this.#tell();
  }

  lose(): void {
    this.#leadingTerm = null;
    this.#exactTerm = null;
    if (this.#leadership === null) return;
    this.#leadership = null;
    this.#tell();
  }

  #tell(): void {
    const leadership = this.#leadership;
    for (const listener of this.#listeners) listener(leadership);
  }
}
