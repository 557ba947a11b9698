/**
 * Routes as clients of RocketMQ 4 know them. Pure.
 *
 * A client learns of a new master within 30 s only, and tries a failed send again at once, under another broker name if there
 * is one. So a group has two names: its own, under which its master is, and one for sends alone, under which another of its
 * nodes passes them on. Consumers know the first one only. Both names always have the same queues, so a
 * producer that chooses a queue by a key always comes to the same.
 *
 * A client retries within the same list of queues that it shows to the application, so with the second name that list has
 * each queue twice. The operator can choose true lists instead.
 */
import type { ClassicPort, Registration } from '../protocol/nodes/name-server.ts';
import type { GroupSaid } from './route-table.ts';

/** RocketMQ's template for topics that come into being by their first message. */
const TEMPLATE_TOPIC = 'TBW102';
const TEMPLATE_QUEUE_COUNT = 4;
const PERMISSION = { read: 4, write: 2, inherit: 1 } as const;
const RELAY_SUFFIX = '-relay';

/**
 * A group's topic for retries is made when its first member says that it is there. A member asks for the route before, and
 * then after 30 s only.
 */
const RETRY_PREFIX = '%RETRY%';
/** Replies to requests go to `<cluster>_REPLY_TOPIC`, and are in no queue. */
const REPLY_SUFFIX = '_REPLY_TOPIC';
const ONE_QUEUE: TopicShape = { queueCount: 1, permission: PERMISSION.read | PERMISSION.write };

export interface RouteOptions {
  /** Whether a group has its second name. Default: true. */
  readonly hasRelay?: boolean;
}

interface TopicShape {
  readonly queueCount: number;
  readonly permission: number;
}

interface ClassicGroup {
  readonly cluster: string;
  readonly name: string;
  /** The master (or a substitute without a leader) first, then the relay. */
  readonly nodes: readonly ClassicNode[];
  readonly newest: ClassicNode;
}

type ClassicNode = Registration & { readonly classic: ClassicPort };

/** null: no group has the topic. */
export function topicRoute(
  said: readonly GroupSaid[],
  topic: string,
  { hasRelay = true }: RouteOptions = {},
): object | null {
  const groups = said.flatMap(classicGroups).flatMap((group) => {
    const shape = shapeOf(group.newest, topic);
    return shape === null ? [] : [{ ...group, ...shape }];
  });
  if (groups.length === 0) return null;
  return {
    brokerDatas: groups.flatMap((group) => brokersOf(group, { hasRelay })),
    filterServerTable: {},
    queueDatas: groups.flatMap((group) => {
      const own = queueData(group.name, group);
      const permission = group.permission & PERMISSION.write;
      const relay = queueData(group.name + RELAY_SUFFIX, { ...group, permission });
      return hasRelay && group.nodes.length > 1 ? [own, relay] : [own];
    }),
  };
}

/** RocketMQ's order configuration of a topic: `broker:queues` for each group that has it, by name. */
export function orderEntries(said: readonly GroupSaid[], topic: string): readonly string[] {
  const entries = said.flatMap(classicGroups).flatMap(({ name, newest }) => {
    const queueCount = newest.classic.queueCounts[newest.topics.indexOf(topic)];
    return queueCount === undefined ? [] : [`${name}:${queueCount}`];
  });
  return entries.sort();
}

/** @param cluster null: of all */
export function topicList(said: readonly GroupSaid[], cluster: string | null): readonly string[] {
  const groups = said
    .flatMap(classicGroups)
    .filter((each) => (cluster ?? each.cluster) === each.cluster);
  return [...new Set(groups.flatMap(({ newest }) => newest.topics))].sort();
}

/** RocketMQ has a topic for each cluster and broker, and tools leave these names out. Here there are none. */
export function systemTopics(said: readonly GroupSaid[]): readonly string[] {
  const groups = said.flatMap(classicGroups);
  return [...new Set(groups.flatMap(({ cluster, name }) => [cluster, name]))].sort();
}

/** Tools look a broker up here that they have found in a route, and list those of the second table. */
export function clusterInfo(
  said: readonly GroupSaid[],
  { hasRelay = true }: RouteOptions = {},
): object {
  const groups = said.flatMap(classicGroups);
  const clusters = new Map<string, string[]>();
  for (const { cluster, name } of groups) {
    clusters.set(cluster, [...(clusters.get(cluster) ?? []), name]);
  }
  return {
    brokerAddrTable: Object.fromEntries(
      groups
        .flatMap((group) => brokersOf(group, { hasRelay }))
        .map((broker) => [broker.brokerName, broker]),
    ),
    clusterAddrTable: Object.fromEntries(clusters),
  };
}

function classicGroups({ route, registrations }: GroupSaid): readonly ClassicGroup[] {
  const silentMs = new Map(route.nodes.map((node) => [node.nodeId, node.silentMs]));
  // A node that died has missed the last election; of the others the one that spoke last.
  const nodes = registrations
    .filter((node): node is ClassicNode => node.classic !== undefined)
    .sort(
      (a, b) =>
        Number(b.nodeId === route.master) - Number(a.nodeId === route.master) ||
        b.term - a.term ||
        (silentMs.get(a.nodeId) ?? 0) - (silentMs.get(b.nodeId) ?? 0),
    );
  const [newest] = nodes.toSorted((a, b) => b.topicsVersion - a.topicsVersion);
  if (newest === undefined) return [];
  return [{ cluster: route.cluster, name: route.group, nodes, newest }];
}

function shapeOf({ cluster, topics, classic }: ClassicNode, topic: string): TopicShape | null {
  if (topic === TEMPLATE_TOPIC && classic.createsTopics) {
    const permission = PERMISSION.read | PERMISSION.write | PERMISSION.inherit;
    return { queueCount: TEMPLATE_QUEUE_COUNT, permission };
  }
  const at = topics.indexOf(topic);
  // Tools find the brokers of a cluster by the route of its name.
  if (at < 0) return topic === cluster || isMadeByBroker(topic) ? ONE_QUEUE : null;
  return { queueCount: classic.queueCounts[at] ?? 0, permission: classic.permissions[at] ?? 0 };
}

/** The group under both of its names. */
function brokersOf(
  group: ClassicGroup,
  { hasRelay }: Required<RouteOptions>,
): readonly BrokerData[] {
  const relay = hasRelay ? group.nodes[1] : undefined;
  const own = brokerData(group, group.name, group.nodes);
  return relay === undefined ? [own] : [own, brokerData(group, group.name + RELAY_SUFFIX, [relay])];
}

interface BrokerData {
  readonly cluster: string;
  readonly brokerName: string;
  readonly brokerAddrs: Readonly<Record<string, string>>;
  readonly enableActingMaster: boolean;
}

function brokerData(
  { cluster }: ClassicGroup,
  brokerName: string,
  nodes: readonly ClassicNode[],
): BrokerData {
  const brokerAddrs = Object.fromEntries(nodes.map(({ classic }, id) => [id, classic.address]));
  return { brokerAddrs, brokerName, cluster, enableActingMaster: false };
}

function queueData(brokerName: string, { queueCount, permission }: TopicShape): object {
  const [readQueueNums, writeQueueNums] = [queueCount, queueCount];
  return { brokerName, perm: permission, readQueueNums, topicSysFlag: 0, writeQueueNums };
}

function isMadeByBroker(topic: string): boolean {
  return topic.startsWith(RETRY_PREFIX) || topic.endsWith(REPLY_SUFFIX);
}
