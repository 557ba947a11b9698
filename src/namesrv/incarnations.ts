/**
 * Remembers which incarnation of each broker group has had a leader (ADR-26), also while none of its nodes is
 * registered. Nodes of an earlier one are in no route. Pure.
 */
import type { NodeName, Registration } from '../protocol/nodes/name-server.ts';
import { incarnationOf, isBefore } from '../protocol/nodes/name-server.ts';
import { NODE_COUNT_MAX } from './limits.ts';
import type { RouteTable } from './route-table.ts';

export type IncarnationVerdict =
  | { readonly kind: 'superseded'; readonly incarnation: number }
  /** `dropped`: the nodes of earlier incarnations that have left the routes. */
  | { readonly kind: 'current'; readonly dropped: readonly NodeName[] };

export class Incarnations {
  readonly #table: RouteTable;
  /** The latest incarnation that has had a leader, by cluster id and broker group; oldest entry first. */
  readonly #led = new Map<string, number>();

  constructor(table: RouteTable) {
    this.#table = table;
  }

  /** A term alone proves only a fence, and that failover may still need the other nodes. A leader proves more. */
  admit(registration: Registration): IncarnationVerdict {
    const { cluster, group, term, claimsLeadership } = registration;
    const key = JSON.stringify([cluster, group]);
    // A node can only join a running group, so a new node at term 0 means that the group is founded again under its old name.
    if (term === 0 && !this.#table.has(registration)) this.#led.delete(key);
    const incarnation = this.#led.get(key) ?? 0;
    if (isBefore(term, incarnation)) return { kind: 'superseded', incarnation };
    const claimed = claimsLeadership ? incarnationOf(term) : 0;
    if (claimed <= incarnation) return { kind: 'current', dropped: [] };
    this.#led.set(key, claimed);
    const [oldest = ''] = this.#led.keys();
    if (this.#led.size > NODE_COUNT_MAX) this.#led.delete(oldest);
    const dropped = this.#table.dropNodes(registration, (node) => isBefore(node.term, claimed));
    return { kind: 'current', dropped };
  }
}
