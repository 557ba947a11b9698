/** What a classic client knows of topics and brokers. A client keeps the last route of a topic that is gone. */
import type { NodeId } from '../../../src/base/units.ts';
import type { RouteData } from '../world/name-server.ts';
import { CLUSTER_NAME, GROUP_NAMES, nodeAt, nodeIdsOf } from '../world/names.ts';
import type { World } from '../world/world.ts';

const PERMISSION = { read: 4, write: 2 } as const;
const [ONLY_GROUP] = GROUP_NAMES;
const ONLY_NODES = nodeIdsOf(ONLY_GROUP);
const ONLY_RELAY = `${ONLY_GROUP}-relay`;

export interface MessageQueue {
  readonly topic: string;
  readonly brokerName: string;
  readonly queueId: number;
}

export class ClassicRoutes {
  readonly #world: World;
  readonly #topics = new Map<string, { readonly data: RouteData; readonly askedMs: number }>();
  /** By broker name, for all topics: the master, then the slaves. */
  readonly #brokers = new Map<string, readonly NodeId[]>();

  constructor(world: World) {
    this.#world = world;
    if (!world.cluster.hasSeveral) this.#setOnlyGroup(ONLY_NODES[0]!, ONLY_NODES[1]!);
  }

  /** Sorted, as the client shows them. Empty: no route yet. */
  queues(topic: string, use: keyof typeof PERMISSION): readonly MessageQueue[] {
    if (!this.#topics.has(topic)) this.#ask(topic);
    return (this.#topics.get(topic)?.data.queueDatas ?? [])
      .filter(({ perm }) => (perm & PERMISSION[use]) !== 0)
      .toSorted((a, b) => (a.brokerName < b.brokerName ? -1 : 1))
      .flatMap(({ brokerName, ...counts }) => {
        const length = counts[`${use}QueueNums`];
        return Array.from({ length }, (_, queueId) => ({ topic, brokerName, queueId }));
      });
  }

  /** Without a route, as with the route of RocketMQ's template topic, the first broker has one queue. */
  queuesToWrite(topic: string): readonly MessageQueue[] {
    const queues = this.queues(topic, 'write');
    if (queues.length > 0) return queues;
    const { cluster } = this.#world;
    const brokerName = cluster.groups[0]!.options.name;
    // The route of the cluster's name has the addresses of all brokers.
    if (cluster.hasSeveral) this.#ask(CLUSTER_NAME);
    return [brokerName, `${brokerName}-relay`].map((each) => ({
      topic,
      brokerName: each,
      queueId: 0,
    }));
  }

  brokerNames(topic: string): readonly string[] {
    if (!this.#world.cluster.hasSeveral) return [ONLY_GROUP];
    return [...new Set(this.queues(topic, 'read').map(({ brokerName }) => brokerName))];
  }

  askedMs(topic: string): number {
    return this.#topics.get(topic)?.askedMs ?? -1;
  }

  /** null: no route has named the broker. */
  master(brokerName: string): NodeId | null {
    return this.#brokers.get(brokerName)?.[0] ?? null;
  }

  slave(brokerName: string): NodeId | null {
    return this.#brokers.get(brokerName)?.[1] ?? this.master(brokerName);
  }

  /** Those that get heartbeats. */
  nodes(withSlaves: boolean): readonly NodeId[] {
    if (withSlaves && !this.#world.cluster.hasSeveral) return ONLY_NODES;
    const lists = [...this.#brokers.values()];
    return [...new Set(lists.flatMap((nodeIds) => (withSlaves ? nodeIds : nodeIds.slice(0, 1))))];
  }

  refresh(): void {
    const { cluster, has, random } = this.#world;
    if (!cluster.hasSeveral) {
      const { leader, nodes } = cluster.pick();
      const master = leader?.nodeId ?? this.master(ONLY_GROUP)!;
      const others = [...nodes.keys()].filter((nodeId) => nodeId !== master);
      const relay = has('follower reads') ? random.pick(others) : others[0];
      this.#setOnlyGroup(master, relay ?? this.master(ONLY_RELAY)!);
    }
    for (const topic of this.#topics.keys()) this.#ask(topic);
  }

  #setOnlyGroup(master: NodeId, relay: NodeId): void {
    this.#brokers.set(ONLY_GROUP, [master, relay]).set(ONLY_RELAY, [relay]);
  }

  #ask(topic: string): void {
    const { cluster, timeline } = this.#world;
    const { nameServer } = cluster;
    const data = nameServer === null ? this.#onlyRoute(topic) : nameServer.classicRoute(topic);
    if (data === null) return;
    this.#topics.set(topic, { data, askedMs: timeline.monotonicMs() });
    for (const { brokerAddrs, brokerName } of data.brokerDatas)
      this.#brokers.set(brokerName, Object.values(brokerAddrs).map(nodeAt));
  }

  #onlyRoute(topic: string): RouteData | null {
    const count = this.#world.cluster.pick().options.log.state.topic(topic)?.queueCount;
    if (count === undefined) return null;
    const counts = { readQueueNums: count, writeQueueNums: count };
    const queueDatas = [
      { brokerName: ONLY_GROUP, perm: PERMISSION.read | PERMISSION.write, ...counts },
      { brokerName: ONLY_RELAY, perm: PERMISSION.write, ...counts },
    ];
    return { brokerDatas: [], queueDatas };
  }
}
