/**
 * Decides which history is served under a broker name. A restore or recovery gives a broker group a new cluster id
 * but keeps its name, and clients route by name alone: two cluster ids under one name would spread messages over two
 * logs. Pure.
 *
 * In this order:
 * 1. The operator's choice counts. Otherwise a history that its cluster has replaced never does.
 * 2. The served history stays while it has a registered node, unless one of its own nodes comes back recovered.
 * 3. A refused history does not inherit the name: a drill must not take over while the live group restarts.
 * 4. A name server that has just started does not know what it served before. Until every broker has had time to
 *    register, a history of higher rank displaces one that merely registered first.
 */
import { clusterNameOf } from '../base/cluster-name.ts';
import type { NodeName, Registration } from '../protocol/nodes/name-server.ts';
import { NODE_COUNT_MAX, SETTLING_MS, SILENCE_MS_MAX } from './limits.ts';
import type { RouteTable } from './route-table.ts';

export type HistoryVerdict =
  /** `displaced`: the cluster id that was served until now, and has left the routes. */
  | { readonly kind: 'served'; readonly displaced: string | null }
  /** `served` null: none is. `isNews`: no other node of this history is being refused. */
  | { readonly kind: 'refused'; readonly served: string | null; readonly isNews: boolean };

const RANK = { refused: 0, restored: 1, original: 2, served: 3 } as const;
/** Only `restore` mints store uuids of version 8, and has done so since 0.1.0. */
const RESTORED_STORE = /^[0-9a-f]{8}-[0-9a-f]{4}-8/;
/** A group has at most 32 members; the rest are former ones. */
const PLACE_COUNT_MAX = 64;

interface Served {
  readonly cluster: string;
  /** The highest rank with which a node of this history registered. Later all its nodes report "served". */
  rank: number;
  /** Stores with their addresses, oldest first. Includes nodes that have left since. */
  readonly places: Set<string>;
}

export class Histories {
  readonly #table: RouteTable;
  readonly #chosen: ReadonlyMap<string, string>;
  readonly #settledAtMs: number;
  /** The served history, by broker name. */
  readonly #served = new Map<string, Served>();
  readonly #refused = new Map<string, NodeName & { readonly heardAtMs: number }>();
  /** The replaced histories that the brokers report, oldest first. */
  readonly #replaced = new Set<string>();

  /** @param chosen cluster ids by broker name */
  constructor(table: RouteTable, chosen: ReadonlyMap<string, string>, startedAtMs: number) {
    this.#table = table;
    this.#chosen = chosen;
    this.#settledAtMs = startedAtMs + SETTLING_MS;
  }

  /** After a `served` verdict the caller must register the node in the table. */
  admit(registration: Registration, nowMs: number): HistoryVerdict {
    const { cluster, group } = registration;
    this.#noteReplaced(registration);
    const served = this.#servedAs(group);
    if (!this.#counts(registration, served, nowMs))
      return this.#refuse(registration, served, nowMs);
    this.forget(registration);
    const displaced = served === null || served.cluster === cluster ? null : served.cluster;
    if (displaced !== null) this.#table.drop({ cluster: displaced, group });
    const kept =
      served?.cluster === cluster ? served : { cluster, rank: 0, places: new Set<string>() };
    this.#served.set(group, kept);
    const place = placeOf(registration);
    if (kept.places.has(place)) return { kind: 'served', displaced };
    // A displaced history still reports itself as served, which must not win the name back.
    kept.rank = Math.max(kept.rank, displaced !== null ? RANK.served : rankOf(registration));
    kept.places.add(place);
    const [oldest = ''] = kept.places;
    if (kept.places.size > PLACE_COUNT_MAX) kept.places.delete(oldest);
    return { kind: 'served', displaced };
  }

  /** A broker speaks only for its own cluster. */
  #noteReplaced({ cluster, roster }: Registration): void {
    for (const history of roster?.replaced ?? []) {
      if (clusterNameOf(history.cluster) !== clusterNameOf(cluster)) continue;
      this.#replaced.add(keyOf(history));
      const [oldest = ''] = this.#replaced;
      if (this.#replaced.size > NODE_COUNT_MAX) this.#replaced.delete(oldest);
      if (this.isReplaced(history)) this.#table.drop(history);
    }
  }

  isReplaced({ cluster, group }: Pick<NodeName, 'cluster' | 'group'>): boolean {
    return this.#chosen.get(group) !== cluster && this.#replaced.has(keyOf({ cluster, group }));
  }

  /** The cluster ids that are refused under this broker name. */
  refusedAs(name: string): readonly string[] {
    const nodes = [...this.#refused.values()].filter(({ group }) => group === name);
    return [...new Set(nodes.map(({ cluster }) => cluster))].sort();
  }

  /** Called when the node unregisters. */
  forget(node: NodeName): void {
    this.#refused.delete(keyOf(node));
  }

  expire(nowMs: number): void {
    for (const node of this.#refused.values()) {
      if (nowMs - node.heardAtMs >= SILENCE_MS_MAX) this.forget(node);
    }
    for (const group of this.#served.keys()) {
      if (this.#servedAs(group) === null) this.#served.delete(group);
    }
  }

  #servedAs(group: string): Served | null {
    const served = this.#served.get(group);
    return served !== undefined && this.#table.has({ ...served, group }) ? served : null;
  }

  #counts(registration: Registration, served: Served | null, nowMs: number): boolean {
    const { cluster, group, standing } = registration;
    const chosen = this.#chosen.get(group);
    if (chosen !== undefined) return chosen === cluster;
    if (this.isReplaced(registration)) return false;
    if (served?.cluster === cluster) return true;
    // This history has rejoined its cluster, and was refused only because a former node registered first.
    const isSuccessor = ({ group: name }: { readonly group: string }) => name === group;
    if (served === null && registration.roster?.replaced.some(isSuccessor)) return true;
    // The same store at the same address is not a copy, but the node itself after a recovery.
    if (served?.places.has(placeOf(registration)) === true) return true;
    const wasRefused = standing === 'refused' || this.refusedAs(group).includes(cluster);
    if (served === null) return !wasRefused;
    return nowMs < this.#settledAtMs && rankOf(registration) > served.rank;
  }

  #refuse(node: NodeName, served: Served | null, heardAtMs: number): HistoryVerdict {
    const { cluster, group, nodeId } = node;
    const hasRoom = this.#refused.size < NODE_COUNT_MAX || this.#refused.has(keyOf(node));
    const isNews = hasRoom && !this.refusedAs(group).includes(cluster);
    if (hasRoom) this.#refused.set(keyOf(node), { cluster, group, nodeId, heardAtMs });
    return { kind: 'refused', served: this.#chosen.get(group) ?? served?.cluster ?? null, isNews };
  }
}

function rankOf({ standing, storeUuid }: Registration): number {
  if (standing === 'served' || standing === 'refused') return RANK[standing];
  return RESTORED_STORE.test(storeUuid) ? RANK.restored : RANK.original;
}

function placeOf({ storeUuid, addresses }: Registration): string {
  return JSON.stringify([storeUuid, addresses.raft]);
}

function keyOf({ cluster, group, nodeId }: Omit<NodeName, 'nodeId'> & Partial<NodeName>): string {
  return JSON.stringify([cluster, group, nodeId]);
}
