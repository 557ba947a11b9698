/**
 * Finds the nodes: from a fixed list, or by merging the routes of all reachable name servers. Name servers do not share
 * state, and one that has just started may lack nodes, so all are asked. The leader claim with the highest term wins.
 */

import type { Clock } from '../io/clock.ts';
import type { GroupRoute } from '../protocol/nodes/name-server.ts';
import { incarnationOf, isBefore } from '../protocol/nodes/name-server.ts';
import { LOOKUP_PATIENCE_MS_MAX, NAME_SERVER_TIMEOUT_MS, ROUTES_AGE_MS_MAX } from './limits.ts';
import { type NameServer, NameServerUnavailable } from './name-server-client.ts';

export interface KnownNode {
  /** null: only an address was given. */
  readonly nodeId: string | null;
  readonly raft: string;
  /** null: unknown. */
  readonly grpc: string | null;
  readonly http: string | null;
}

export interface KnownGroup {
  readonly cluster: string;
  readonly group: string;
  readonly master: string | null;
  /** Time since the master last registered, when the name servers answered. */
  readonly masterSilentMs?: number;
  readonly nodes: readonly KnownNode[];
}

export interface NameServerReport {
  readonly address: string;
  readonly isReachable: boolean;
}

/** No node could be found. `message` lists the name servers that were asked, and their results. */
export class NoNodesKnown extends Error {
  override readonly name = 'NoNodesKnown';
}

export interface NodeDirectoryOptions {
  readonly nameServers: readonly NameServer[];
  /** Fixed nodes: name servers are not asked. */
  readonly endpoints: readonly KnownNode[];
  readonly clock: Clock;
  /**
   * How long a lookup is repeated while every name server times out; absent: no repeats. A first connection, with TLS
   * or from a busy machine, can take longer than one lookup may.
   */
  readonly patienceMs?: number;
}

type Answer =
  | { readonly kind: 'groups'; readonly groups: readonly GroupRoute[] }
  | { readonly kind: 'away'; readonly why: string };

interface Listing {
  /** The groups that have registered nodes, including retired groups. */
  readonly registered: readonly KnownGroup[];
  readonly groups: readonly KnownGroup[];
  readonly absent: readonly KnownGroup[];
  readonly retired: ReadonlySet<string>;
  readonly atMs: number;
}

export class NodeDirectory {
  #options: NodeDirectoryOptions;
  /** The last lookup that had an answer has found more than one broker group. */
  hasSeveral = false;
  #isClosed = false;
  #known: Listing | null = null;
  #asking: Promise<Listing> | null = null;
  /** The last route, cached as long as `groups` is valid, so that a bulk send does not ask for a route per message. */
  #lastRoute: {
    readonly topic: string;
    readonly groups: readonly KnownGroup[];
    readonly found: readonly KnownGroup[];
  } | null = null;
  #reports: readonly NameServerReport[] = [];

  constructor(options: NodeDirectoryOptions) {
    this.#options = options;
  }

  /** Nodes were given by their addresses, so only their broker group is known. */
  get isFixed(): boolean {
    return this.#options.endpoints.length > 0;
  }

  /** The results of the last lookup. */
  get nameServerReports(): readonly NameServerReport[] {
    return this.#reports;
  }

  /** Returns at least one group with at least one node. Retired groups are left out. @throws NoNodesKnown */
  async groups(): Promise<readonly KnownGroup[]> {
    return (await this.#listing()).groups;
  }

  /** All groups that a command must ask, by name: also those that have no registered node. @throws NoNodesKnown */
  async wholeCluster(): Promise<readonly KnownGroup[]> {
    const { groups, absent } = await this.#listing();
    return [...groups, ...absent].sort(byGroup);
  }

  /** The names of `wholeCluster`. @throws NoNodesKnown */
  async names(): Promise<readonly string[]> {
    return (await this.wholeCluster()).map(({ group }) => group);
  }

  /** The retired and the lost groups by name, with their nodes that are still registered. @throws NoNodesKnown */
  async retired(): Promise<ReadonlyMap<string, readonly KnownNode[]>> {
    const { registered, retired } = await this.#listing();
    const nodesOf = (name: string) => registered.find(({ group }) => group === name)?.nodes ?? [];
    return new Map([...retired].sort().map((name) => [name, nodesOf(name)]));
  }

  async #listing(): Promise<Listing> {
    const { endpoints, clock } = this.#options;
    if (endpoints.length > 0) {
      const groups = [{ cluster: '', group: '', master: null, nodes: endpoints }];
      return { registered: groups, groups, absent: [], retired: new Set(), atMs: 0 };
    }
    if (this.#known !== null && clock.monotonicMs() - this.#known.atMs < ROUTES_AGE_MS_MAX) {
      return this.#known;
    }
    this.#asking ??= this.#ask().finally(() => {
      this.#asking = null;
    });
    return this.#asking;
  }

  /** Drops the cached routes. */
  forget(): void {
    this.#known = null;
  }

  /** Unless one is named, prefers a broker group that has the topic and a leader. If none has the topic, returns the first group. */
  async groupOf(topic: string | null, named?: string): Promise<KnownGroup> {
    if (named !== undefined) return this.groupNamed(named);
    const groups = await (topic === null ? this.groups() : this.holdersOf(topic));
    return groups[0] as KnownGroup; // neither list is empty
  }

  /** The broker groups that have the topic and a leader; else those that have it; else the first group. */
  async holdersOf(topic: string): Promise<readonly KnownGroup[]> {
    const groups = await this.groups();
    if (groups.length === 1) return groups;
    if (this.#lastRoute?.topic === topic && this.#lastRoute.groups === groups)
      return this.#lastRoute.found;
    for (const nameServer of this.#options.nameServers) {
      const routes = await this.#orAway(nameServer.routes([topic], NAME_SERVER_TIMEOUT_MS));
      if (typeof routes === 'string') continue;
      const having = routes.topics[0]?.groups ?? [];
      const led = having.filter(({ master }) => master !== null);
      const found = (led.length > 0 ? led : having).flatMap(
        (route) => groups.find((each) => isSame(each, route)) ?? [],
      );
      if (found.length === 0) continue;
      this.#lastRoute = { topic, groups, found };
      return found;
    }
    return groups.slice(0, 1);
  }

  /** @throws NoNodesKnown */
  async groupNamed(name: string): Promise<KnownGroup> {
    const found = (await this.#listing()).registered.find(({ group }) => group === name);
    if (found !== undefined) return found;
    throw new NoNodesKnown(`No node of broker group ${name} is registered`);
  }

  /** Switches to these name servers, and closes the connections to the others. */
  moveTo(addresses: readonly string[], connect: (address: string) => NameServer): void {
    if (this.#isClosed) return;
    const before = this.#options.nameServers;
    const nameServers = addresses.map(
      (address) => before.find((each) => each.address === address) ?? connect(address),
    );
    for (const each of before) if (!nameServers.includes(each)) each.close();
    this.#options = { ...this.#options, nameServers };
  }

  close(): void {
    this.#isClosed = true;
    for (const nameServer of this.#options.nameServers) nameServer.close();
  }

  async #ask(): Promise<Listing> {
    const { nameServers, clock } = this.#options;
    const answers = await this.#askAll();
    this.#reports = nameServers.map(({ address }, i) => ({
      address,
      isReachable: answers[i]?.kind === 'groups',
    }));
    const routes = answers.flatMap((answer) => (answer.kind === 'groups' ? answer.groups : []));
    const registered = mergedGroups(routes);
    const retired = new Set(routes.filter(({ isRetired }) => isRetired).map(({ group }) => group));
    const groups = registered.filter(({ group }) => !retired.has(group));
    if (groups.length === 0) throw new NoNodesKnown(whyNone(this.#reports, answers));
    const absent = new Map(
      routes.map(({ cluster, group }) => [group, { cluster, group, master: null, nodes: [] }]),
    );
    for (const group of [...retired, ...groups.map((each) => each.group)]) absent.delete(group);
    this.hasSeveral = groups.length + absent.size > 1;
    const atMs = clock.monotonicMs();
    this.#known = { registered, groups, absent: [...absent.values()], retired, atMs };
    return this.#known;
  }

  async #askAll(): Promise<readonly Answer[]> {
    const { nameServers, clock, patienceMs = 0 } = this.#options;
    const untilMs = clock.monotonicMs() + Math.min(patienceMs, LOOKUP_PATIENCE_MS_MAX);
    for (;;) {
      const startedAtMs = clock.monotonicMs();
      const answers = await Promise.all(nameServers.map((each) => this.#askOne(each)));
      const nowMs = clock.monotonicMs();
      // A refused connection fails at once, and is not worth a wait.
      const hasTimedOut = nowMs - startedAtMs >= NAME_SERVER_TIMEOUT_MS / 2;
      const isSilent = hasTimedOut && answers.every(({ kind }) => kind === 'away');
      if (!isSilent || nowMs + NAME_SERVER_TIMEOUT_MS > untilMs) return answers;
    }
  }

  async #askOne(nameServer: NameServer): Promise<Answer> {
    const groups = await this.#orAway(nameServer.groups(NAME_SERVER_TIMEOUT_MS));
    if (typeof groups === 'string') return { kind: 'away', why: groups };
    return { kind: 'groups', groups };
  }

  /** @returns the reason if the name server does not answer */
  async #orAway<T extends object>(answer: Promise<T>): Promise<T | string> {
    try {
      return await answer;
    } catch (error) {
      if (!(error instanceof NameServerUnavailable)) throw error;
      return error.message;
    }
  }
}

/** Merges the routes that several name servers give for the same broker group. */
function mergedGroups(routes: readonly GroupRoute[]): readonly KnownGroup[] {
  const groups: KnownGroup[] = [];
  for (const route of routes) {
    if (groups.some((group) => isSame(group, route))) continue;
    const views = routes.filter((each) => isSame(each, route));
    const highest = views.reduce((a, b) => (b.claimTerm > a.claimTerm ? b : a));
    const ofHighest = views.filter(({ claimTerm }) => claimTerm === highest.claimTerm);
    const nodes = new Map<string, { readonly node: KnownNode; readonly silentMs: number }>();
    for (const { nodeId, addresses, silentMs, term } of views.flatMap((view) => view.nodes)) {
      // A name server of the old site may not have heard of a failover.
      if (isBefore(term, incarnationOf(highest.claimTerm))) continue;
      if (addresses.raft === '' || (nodes.get(nodeId)?.silentMs ?? Infinity) <= silentMs) continue;
      const { raft, grpc, http } = addresses;
      const node = { nodeId, raft, grpc: grpc || null, http: http || null };
      nodes.set(nodeId, { node, silentMs });
    }
    if (nodes.size === 0) continue;
    // A node that was replaced in place stays registered for a while at the address of its successor.
    for (const [nodeId, { node, silentMs }] of nodes) {
      if (
        [...nodes.values()].some((each) => each.node.raft === node.raft && each.silentMs < silentMs)
      )
        nodes.delete(nodeId);
    }
    const master = ofHighest.find((view) => view.master !== null)?.master ?? null;
    const masterSilentMs = master === null ? undefined : nodes.get(master)?.silentMs;
    groups.push({
      cluster: route.cluster,
      group: route.group,
      master,
      ...(masterSilentMs !== undefined && { masterSilentMs }),
      nodes: [...nodes.values()].map(({ node }) => node).sort(byNodeId),
    });
  }
  return groups.sort(byGroup);
}

function byGroup(a: GroupName, b: GroupName): number {
  return a.group < b.group ? -1 : 1;
}

function whyNone(reports: readonly NameServerReport[], answers: readonly Answer[]): string {
  if (reports.length === 0) return 'No name server and no endpoint is configured';
  if (answers.every(({ kind }) => kind === 'away')) {
    const whys = answers.map((answer) => (answer.kind === 'away' ? answer.why : ''));
    return `No name server answers: ${whys.join('; ')}`;
  }
  const asked = reports.filter(({ isReachable }) => isReachable).map(({ address }) => address);
  return `No broker is registered at ${asked.join(', ')}`;
}

interface GroupName {
  readonly cluster: string;
  readonly group: string;
}

function isSame(a: GroupName, b: GroupName): boolean {
  return a.cluster === b.cluster && a.group === b.group;
}

function byNodeId(a: KnownNode, b: KnownNode): number {
  return (a.nodeId ?? '') < (b.nodeId ?? '') ? -1 : 1;
}
