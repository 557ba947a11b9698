/**
 * The cluster's other broker groups, found through the name servers: their names, their routes for a topic, and calls
 * to them. A group that stops answering is remembered, so that an outage changes neither handles nor order homes.
 */
import { setMaxListeners } from 'node:events';
import { clusterNameOf } from '../../base/cluster-name.ts';
import type { MqClient } from '../../client/mq-client.ts';
import { type KnownGroup, NoNodesKnown } from '../../client/node-directory.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type CallContext,
  type TopicRoute,
} from '../common/broker-api.ts';
import { HeldBodies } from '../common/held-bodies.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';

interface ListedGroup {
  readonly brokerGroup: string;
  /** The group's successor; set when the group is retired. */
  readonly heir: string;
}

export interface OtherGroupsOptions {
  readonly clusterId: string;
  readonly groupId: string;
  /** The client is closed with this object. */
  readonly client: Pick<MqClient, 'askGroup' | 'close'> & {
    readonly directory: Pick<MqClient['directory'], 'groups' | 'forget'>;
  };
  readonly hasNameServers: boolean;
  /** The catalogue's list: the same array until it changes. Its groups count even if no name server has them. */
  readonly listed?: () => readonly ListedGroup[];
  readonly clock: Clock;
  /** Gets what the same lookups list for this node's own group. */
  readonly onOwnGroup?: (own: KnownGroup, askedAtMs: number) => void;
}

/** What the topic's placement says. */
export interface RouteHints {
  /** Only these groups have messages of the topic. The others are not asked, and appear to lack the topic. */
  readonly among?: readonly string[];
  readonly closed?: readonly string[];
}

interface KnownRoute {
  readonly route: Promise<TopicRoute>;
  readonly untilMs: number;
  /** Expiry time of the route while the group stays closed. */
  closedUntilMs: number;
}

/**
 * Invariant: `#seen` only grows, so an outage of a broker group or a name server removes no name. `#routes` is bounded.
 */
export class OtherGroups {
  readonly #options: OtherGroupsOptions;
  /** All groups that the name servers have ever listed. */
  #seen: readonly string[] = [];
  #names: { listed: readonly ListedGroup[] | undefined; names: readonly string[] } | null = null;
  readonly #raftAddresses = new Map<string, readonly string[]>();
  /** Cached routes by group and topic, oldest first. */
  readonly #routes = new Map<string, KnownRoute>();
  readonly #bodies = new HeldBodies();
  #timer: Timer | null = null;
  #isKnown: boolean;
  #isClosed = false;

  constructor(options: OtherGroupsOptions) {
    this.#options = options;
    this.#isKnown = !options.hasNameServers;
  }

  /** Resolves when the name servers were asked for the first time. */
  async start(): Promise<void> {
    await this.#poll();
    if (this.#isClosed) return;
    this.#timer = this.#options.clock.setTimer(OTHER_GROUPS.pollPeriodMs, () => void this.start());
  }

  /** The names of the other broker groups, sorted. */
  get names(): readonly string[] {
    const { groupId, listed: read } = this.#options;
    const listed = read?.();
    if (this.#names === null || this.#names.listed !== listed) {
      const all = new Set(this.#seen);
      for (const { brokerGroup, heir } of listed ?? []) {
        if (heir === '' && brokerGroup !== groupId) all.add(brokerGroup);
        else all.delete(brokerGroup);
      }
      this.#names = { listed, names: [...all].sort() };
    }
    return this.#names.names;
  }

  /** Whether the catalogue lists another group, also a retired one. */
  get hasHadAny(): boolean {
    return (this.#options.listed?.().length ?? 0) > 1;
  }

  /** false: no name server has listed any group yet, so `names` may lack some. */
  get isKnown(): boolean {
    return this.#isKnown;
  }

  /** Asks the name servers again. @returns false if there are some, and none has answered */
  async refresh(): Promise<boolean> {
    return !this.#isClosed && (await this.#poll());
  }

  /** Asks the name servers again for the nodes of these groups. */
  async raftAddresses(): Promise<readonly string[]> {
    await this.refresh();
    return [...this.#raftAddresses.values()].flat();
  }

  /** @throws BrokerError */
  async ask<R extends BrokerRequest>(
    group: string,
    request: R,
    { deadlineAtMonotonicMs, signal }: CallContext,
  ): Promise<AnswerTo<R>> {
    const { client, clock } = this.#options;
    const timeoutMs = Math.max(0, deadlineAtMonotonicMs - clock.monotonicMs());
    // One signal may stand for a call to each of many groups, and each call listens to it while it runs.
    setMaxListeners(Number.POSITIVE_INFINITY, signal);
    try {
      const ask = () => client.askGroup(group, request, { timeoutMs, signal });
      return await this.#bodies.during(request, ask);
    } catch (error) {
      if (signal.aborted) throw brokerError('callerGone');
      if (!(error instanceof NoNodesKnown || isSilence(error))) throw error;
      throw brokerError('groupSilent', { brokerGroup: group, why: error });
    }
  }

  routes(topic: string, { among, closed }: RouteHints = {}): Promise<readonly TopicRoute[]> {
    const routes = this.names.map((group) => {
      if (among?.includes(group) === false)
        return { group, topic: null, nodes: [], hasLeader: false };
      return this.#routeOf(group, topic, closed?.includes(group) === true);
    });
    return Promise.all(routes);
  }

  forget(topic: string): void {
    for (const group of this.names) this.#routes.delete(keyOf(group, topic));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#options.client.close();
  }

  #routeOf(group: string, topic: string, isClosed: boolean): Promise<TopicRoute> {
    const nowMs = this.#options.clock.monotonicMs();
    const key = keyOf(group, topic);
    const known = this.#routes.get(key);
    const untilMs = Math.max(known?.untilMs ?? 0, isClosed ? (known?.closedUntilMs ?? 0) : 0);
    if (known !== undefined && nowMs < untilMs) return known.route;
    const route = this.#askRoute(group, topic, known?.route ?? null).then((answer) => {
      if (answer.topic?.isUnused === true)
        asked.closedUntilMs = nowMs + OTHER_GROUPS.unusedRouteAgeMs;
      return answer;
    });
    const asked: KnownRoute = {
      route,
      untilMs: nowMs + OTHER_GROUPS.routeAgeMsMax,
      closedUntilMs: 0,
    };
    this.#routes.delete(key);
    this.#routes.set(key, asked);
    const [oldest] = this.#routes.keys();
    if (this.#routes.size > OTHER_GROUPS.routesMax && oldest !== undefined) {
      this.#routes.delete(oldest);
    }
    return route;
  }

  async #askRoute(
    group: string,
    topic: string,
    before: Promise<TopicRoute> | null,
  ): Promise<TopicRoute> {
    const deadlineAtMonotonicMs = this.#options.clock.monotonicMs() + OTHER_GROUPS.routeCallMs;
    const { signal } = new AbortController();
    try {
      const request = { kind: 'topicRoute', topic } as const;
      return (await this.ask(group, request, { deadlineAtMonotonicMs, signal })).route;
    } catch (error) {
      // No node answers, or its version does not know the request.
      if (!(error instanceof BrokerError)) throw error;
      return { ...((await before) ?? { group, topic: null, nodes: [] }), hasLeader: false };
    }
  }

  async #poll(): Promise<boolean> {
    const { client, clock, clusterId, groupId, onOwnGroup } = this.#options;
    const askedAtMs = clock.monotonicMs();
    client.directory.forget();
    let found: readonly KnownGroup[] = [];
    let isComplete = !this.#options.hasNameServers;
    try {
      found = await client.directory.groups();
      isComplete = true;
      this.#isKnown = true;
    } catch (error) {
      if (!(error instanceof NoNodesKnown)) throw error;
    }
    const own = found.find(({ cluster, group }) => cluster === clusterId && group === groupId);
    if (own !== undefined) onOwnGroup?.(own, askedAtMs);
    const others = found.filter(
      ({ cluster, group }) =>
        clusterNameOf(cluster) === clusterNameOf(clusterId) && group !== groupId,
    );
    for (const { group, nodes } of others) {
      const addresses = nodes.map(({ raft }) => raft);
      this.#raftAddresses.set(group, addresses);
    }
    this.#seen = [...new Set([...this.#seen, ...others.map(({ group }) => group)])];
    this.#names = null;
    return isComplete;
  }
}

/** No node of the group has answered, or none knew a leader. */
function isSilence(error: unknown): error is BrokerError {
  if (!(error instanceof BrokerError) || error.code !== 'timeout') return false;
  return ['noAnswer', 'attemptsFailed', 'noLeader'].includes(error.reason?.code ?? '');
}

function keyOf(group: string, topic: string): string {
  return `${group} ${topic}`;
}
