/**
 * Builds routes from registrations: which node leads each broker group, and where its nodes are. Pure: time is an
 * argument, and nothing is stored.
 *
 * Invariants:
 * - The master of a group is the node with the highest leader claim, as long as it is registered and has not
 *   withdrawn the claim. Raft elects one leader per term (Raft 5.2), so a claim of a lower term is out of date
 *   however recent it is.
 * - If two nodes claim one term, the first stays and the second is refused: something is very wrong (a cloned
 *   directory, two clusters under one name), and changing masters would hide it.
 * - A node whose claim is refused is in no route, and neither is one of another Raft group than the highest claim's.
 * - A node's calls are ordered by their sequence numbers: a late call changes nothing.
 * - The highest claim is remembered as long as the group has a registered node.
 *
 * Not here: time and sockets (namesrv-server.ts), two cluster ids under one name (histories.ts).
 */

import type { NodeId } from '../base/units.ts';
import { Term } from '../base/units.ts';
import type {
  ClaimRefusal,
  GroupRoute,
  NodeName,
  RegisterOutcome,
  Registration,
  Routes,
  TopicRoute,
  Unregistration,
} from '../protocol/nodes/name-server.ts';
import { SILENCE_MS_MAX } from './limits.ts';
import { isSameGroup } from './same-group.ts';

type GroupName = Pick<NodeName, 'cluster' | 'group'>;

interface Group {
  readonly cluster: string;
  readonly group: string;
  readonly nodes: Map<NodeId, RegisteredNodeState>;
  /** Highest leader claim ever accepted; outlives the node that made it. */
  claim: Registration | null;
  /** The last leader of another history that was refused. */
  rival: RegisteredNodeState | null;
}

interface RegisteredNodeState {
  readonly registration: Registration;
  readonly heardAtMs: number;
}

export interface GroupRegistrations {
  readonly route: GroupRoute;
  readonly registrations: readonly Registration[];
}

/** The position of each topic in the lists of a registration. */
type TopicPlaces = ReadonlyMap<string, number>;

const knownPlaces = new WeakMap<Registration, TopicPlaces>();

/** Computed once for each registration, so that the cost of a route does not depend on the number of topics. */
export function topicPlacesOf(registration: Registration): TopicPlaces {
  const places =
    knownPlaces.get(registration) ?? new Map(registration.topics.map((topic, at) => [topic, at]));
  knownPlaces.set(registration, places);
  return places;
}

export class RouteTable {
  readonly #groups = new Map<string, Group>();
  readonly #onRemoved: (node: NodeName) => void;
  #nodeCount = 0;
  #lastSaid: readonly GroupRegistrations[] | null = null;

  constructor(onRemoved: (node: NodeName) => void = () => {}) {
    this.#onRemoved = onRemoved;
  }

  get nodeCount(): number {
    return this.#nodeCount;
  }

  registrationOf(name: NodeName): Registration | null {
    return this.#groups.get(keyOf(name))?.nodes.get(name.nodeId)?.registration ?? null;
  }

  routeOf(name: GroupName, nowMs: number): GroupRoute | null {
    const group = this.#groups.get(keyOf(name));
    return group === undefined ? null : routeOf(group, nowMs);
  }

  has(name: GroupName): boolean {
    return this.#groups.has(keyOf(name));
  }

  /** Takes all nodes of the group out of the routes. */
  drop(name: GroupName): void {
    this.dropNodes(name, () => true);
  }

  /** Takes some nodes of the group out of the routes. @returns their names */
  dropNodes(name: GroupName, isDropped: (node: Registration) => boolean): readonly NodeName[] {
    const group = this.#groups.get(keyOf(name));
    if (group === undefined) return [];
    const dropped = [...group.nodes.values()].map((node) => node.registration).filter(isDropped);
    for (const { nodeId } of dropped) this.#remove(group, nodeId);
    return dropped;
  }

  /** The leader of another history that claims these names; null if there is none. */
  rivalOf(name: GroupName): Registration | null {
    return this.#groups.get(keyOf(name))?.rival?.registration ?? null;
  }

  register(registration: Registration, nowMs: number): RegisterOutcome {
    if (isFoundedAgain(this.#groups.get(keyOf(registration)), registration))
      this.drop(registration);
    const claim = this.#groups.get(keyOf(registration))?.claim ?? null;
    // A refused history does not inherit the name while the served one, or this name server, restarts.
    const isForeign =
      claim === null ? registration.standing === 'outclaimed' : !isSameGroup(claim, registration);
    if (isForeign) return this.#refuse(registration, 'otherHistory', nowMs);
    const group = this.#groupFor(registration);
    const known = group.nodes.get(registration.nodeId);
    if (known !== undefined && registration.sequence <= known.registration.sequence) {
      return { kind: 'stale', sequenceSeen: known.registration.sequence };
    }
    const why = refusalOf(claim, registration);
    if (why !== null) return this.#refuse(registration, why, nowMs);
    this.#lastSaid = null;
    if (known === undefined) this.#nodeCount++;
    group.nodes.set(registration.nodeId, { registration, heardAtMs: nowMs });
    if (isSamePlace(group.rival?.registration, registration)) group.rival = null;
    if (registration.claimsLeadership) {
      group.claim = registration;
      this.dropNodes(registration, (node) => !isSameGroup(registration, node));
    }
    return { kind: 'recorded' };
  }

  #refuse(registration: Registration, why: ClaimRefusal, nowMs: number): RegisterOutcome {
    const group = this.#groups.get(keyOf(registration));
    const { term: highestTerm, nodeId: highestNodeId } = group?.claim ?? registration;
    // A lower term is a leader that has not heard of its successor yet.
    if (group !== undefined && registration.claimsLeadership && why !== 'lowerTerm')
      group.rival = { registration, heardAtMs: nowMs };
    this.dropNodes(registration, (node) => isSamePlace(node, registration));
    return { kind: 'claimRefused', why, highestTerm, highestNodeId };
  }

  /** @returns false when there is nothing to remove, or something newer was registered since. */
  unregister(unregistration: Unregistration): boolean {
    const group = this.#groups.get(keyOf(unregistration));
    if (group?.rival?.registration.storeUuid === unregistration.storeUuid) group.rival = null;
    const known = group?.nodes.get(unregistration.nodeId)?.registration;
    if (group === undefined || known === undefined) return false;
    if (known.storeUuid !== unregistration.storeUuid) return false;
    if (known.term > unregistration.term) return false;
    if (known.sequence >= unregistration.sequence) return false;
    this.#remove(group, unregistration.nodeId);
    return true;
  }

  /** Drops nodes that were silent for too long. @returns their names */
  expire(nowMs: number): readonly NodeName[] {
    const expired: NodeName[] = [];
    for (const group of this.#groups.values()) {
      if (nowMs - (group.rival?.heardAtMs ?? nowMs) >= SILENCE_MS_MAX) group.rival = null;
      for (const [nodeId, node] of group.nodes) {
        if (nowMs - node.heardAtMs < SILENCE_MS_MAX) continue;
        this.#remove(group, nodeId);
        expired.push({ cluster: group.cluster, group: group.group, nodeId });
      }
    }
    return expired;
  }

  groups(nowMs: number): readonly GroupRoute[] {
    return [...this.#groups.values()]
      .map((group) => routeOf(group, nowMs))
      .sort((a, b) => compare(a.cluster, b.cluster) || compare(a.group, b.group));
  }

  /** The latest registrations of each broker group, with the resulting route. */
  said(nowMs: number): readonly GroupRegistrations[] {
    return this.groups(nowMs).map((route) => {
      const nodes = this.#groups.get(keyOf(route))?.nodes.values() ?? [];
      return { route, registrations: [...nodes].map(({ registration }) => registration) };
    });
  }

  /** Like `said`, but returns the same array until the table changes, so `silentMs` tells only which node was heard last. */
  lastSaid(nowMs: number): readonly GroupRegistrations[] {
    this.#lastSaid ??= this.said(nowMs);
    return this.#lastSaid;
  }

  /** @param topics an empty list selects all topics */
  routes(topics: readonly string[], nowMs: number): Routes {
    const groups = this.groups(nowMs);
    const topicSets = groups.map((route) => this.#topicsOf(route));
    const asked = topics.length > 0 ? [...new Set(topics)] : allOf(topicSets);
    const topicRoutes: TopicRoute[] = asked.map((topic) => ({
      topic,
      groups: groups.filter((_, i) => topicSets[i]?.has(topic) === true),
    }));
    const named = new Set(topicRoutes.flatMap((route) => route.groups));
    const shown = topics.length > 0 ? groups.filter((group) => named.has(group)) : groups;
    return { topics: topicRoutes, groups: shown };
  }

  /** The topics of the node with the highest applied index, since topics are a function of the log. */
  #topicsOf(route: GroupRoute): TopicPlaces {
    const newest = newestTopics(this.#groups.get(keyOf(route)));
    return newest === null ? new Map() : topicPlacesOf(newest);
  }

  #groupFor(name: NodeName): Group {
    const key = keyOf(name);
    const existing = this.#groups.get(key);
    if (existing !== undefined) return existing;
    const names = { cluster: name.cluster, group: name.group };
    const group = { ...names, nodes: new Map(), claim: null, rival: null };
    this.#groups.set(key, group);
    return group;
  }

  #remove(group: Group, nodeId: NodeId): void {
    this.#lastSaid = null;
    group.nodes.delete(nodeId);
    this.#nodeCount--;
    if (group.nodes.size === 0) this.#groups.delete(keyOf(group));
    this.#onRemoved({ cluster: group.cluster, group: group.group, nodeId });
  }
}

function refusalOf(highest: Registration | null, node: Registration): ClaimRefusal | null {
  if (highest === null || !node.claimsLeadership || node.term > highest.term) return null;
  const isSameStore = node.nodeId === highest.nodeId && node.storeUuid === highest.storeUuid;
  // A process that has moved claims a higher term, so this is a copy that runs beside its original.
  if (isSameStore && !isSamePlace(highest, node) && node.members) return 'otherHistory';
  if (node.term < highest.term) return 'lowerTerm';
  return isSameStore ? null : 'sameTerm';
}

function isSamePlace(one: Registration | undefined, other: Registration): boolean {
  return one?.nodeId === other.nodeId && one.addresses.raft === other.addresses.raft;
}

/** Another history leads where a node of the served one was: that was killed, and its directories are gone. */
function isFoundedAgain(group: Group | undefined, node: Registration): boolean {
  if (!group?.claim || !node.claimsLeadership || isSameGroup(group.claim, node)) return false;
  return isSamePlace(group.nodes.get(node.nodeId)?.registration, node);
}

function masterOf(group: Group): NodeId | null {
  if (group.claim === null) return null;
  const claimant = group.nodes.get(group.claim.nodeId)?.registration;
  if (claimant?.claimsLeadership !== true) return null;
  if (claimant.storeUuid !== group.claim.storeUuid) return null;
  return claimant.term === group.claim.term ? claimant.nodeId : null;
}

function routeOf(group: Group, nowMs: number): GroupRoute {
  const nodes = [...group.nodes.values()].map(({ registration, heardAtMs }) => ({
    nodeId: registration.nodeId,
    storeUuid: registration.storeUuid,
    term: registration.term,
    addresses: registration.addresses,
    silentMs: Math.max(0, Math.floor(nowMs - heardAtMs)),
  }));
  return {
    cluster: group.cluster,
    group: group.group,
    master: masterOf(group),
    claimTerm: group.claim?.term ?? Term(0),
    topicsVersion: newestTopics(group)?.topicsVersion ?? 0,
    nodes: nodes.sort((a, b) => compare(a.nodeId, b.nodeId)),
  };
}

function newestTopics(group: Group | undefined): Registration | null {
  let newest: Registration | null = null;
  for (const { registration } of group?.nodes.values() ?? []) {
    if (newest === null || registration.topicsVersion > newest.topicsVersion) newest = registration;
  }
  return newest;
}

function allOf(topicSets: readonly TopicPlaces[]): readonly string[] {
  return [...new Set(topicSets.flatMap((topics) => [...topics.keys()]))].sort();
}

/** Names may contain any character, so JSON separates the parts. */
function keyOf(name: GroupName): string {
  return JSON.stringify([name.cluster, name.group]);
}

function compare(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
