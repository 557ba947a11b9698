/**
 * Routes as clients of RocketMQ 4 know them. Pure.
 *
 * A client takes up to 30 s to learn of a new master, but retries a failed send at once under another broker name if
 * there is one. So a broker group has two names: its own, which points to the master, and a relay name for sends
 * only, which points to another node that forwards them. Consumers use only the first. Both names have the same
 * queues, so a producer that chooses a queue by key always gets the same one.
 *
 * A client retries within the list of queues that it shows to the application, so with the relay name that list has
 * each queue twice. The operator can turn the relay name off.
 *
 * A node that is leaving is neither master nor relay while another remains, because a send with a selector is not retried.
 *
 * A fixed topic has all its queues under the name of its home. When that group retires, the name stays as an alias of
 * its successor's nodes, and the group itself leaves the routes. Each other broker group that owns one of the queues
 * adds a relay name, or two nodes would take all sends. A name cannot have only that group's queues, because clients
 * number the queues of every name from 0.
 */

import { ownerRelayName, RELAY_SUFFIX } from '../base/broker-group-name.ts';
import { clusterNameOf } from '../base/cluster-name.ts';
import { machineOf } from '../base/machine.ts';
import type { ClassicPort, Registration } from '../protocol/nodes/name-server.ts';
import { isBuiltIn } from '../protocol/reserved-topics.ts';
import { PUNCTUAL_SILENCE_MS_MAX } from './limits.ts';
import { withRosters } from './rosters.ts';
import { type GroupRegistrations, topicPlacesOf } from './route-table.ts';

/** RocketMQ's template for topics that their first message creates. */
const TEMPLATE_TOPIC = 'TBW102';
const TEMPLATE_QUEUE_COUNT = 4;
const PERMISSION = { read: 4, write: 2, inherit: 1 } as const;

/**
 * A consumer group's retry topic is created at its first heartbeat. A consumer asks for the route before that, and
 * then only after 30 s.
 */
const RETRY_PREFIX = '%RETRY%';
/** Replies to requests go to `<cluster>_REPLY_TOPIC`, and are in no queue. */
const REPLY_SUFFIX = '_REPLY_TOPIC';
const ONE_QUEUE: TopicShape = { queueCount: 1, permission: PERMISSION.read | PERMISSION.write };

export interface RouteOptions {
  /** Whether a broker group has a relay name. Default: true. */
  readonly hasRelay?: boolean;
}

interface TopicShape {
  readonly queueCount: number;
  readonly permission: number;
}

interface ClassicGroup {
  readonly cluster: string;
  readonly name: string;
  /** The master (or a substitute for a missing or leaving leader) first, and those that are leaving last. */
  readonly nodes: readonly ClassicNode[];
  /** The followers that have not missed a registration. */
  readonly punctual: readonly ClassicNode[];
  readonly newest: ClassicNode;
  readonly isRetired: boolean;
}

type ClassicNode = Registration & { readonly classic: ClassicPort };

/** @param zone the client's zone; empty if it names none @returns null if no broker group has the topic */
export function topicRoute(
  said: readonly GroupRegistrations[],
  topic: string,
  { hasRelay = true }: RouteOptions = {},
  zone = '',
): object | null {
  const groups = listingsOf(said, topic);
  if (groups.length === 0) return null;
  const named = groups.map((group) => ({
    group,
    relays: hasRelay ? [...relayOf(group), ...ownerRelaysOf(said, group, topic)] : [],
  }));
  return {
    brokerDatas: named.flatMap(({ group, relays }) => [ownBroker(group, zone), ...relays]),
    filterServerTable: {},
    queueDatas: named.flatMap(({ group, relays }) => [
      queueData(group.name, group),
      ...relays.map(({ brokerName }) => ({
        ...queueData(brokerName, { ...group, permission: group.permission & PERMISSION.write }),
        // Some programs list these queues whatever the permission. Producers take a new topic's count from the template's.
        readQueueNums: topic === TEMPLATE_TOPIC ? group.queueCount : 0,
      })),
    ]),
  };
}

/** RocketMQ's order configuration of a topic: `broker:queues` for each broker group that has it, by name. */
export function orderEntries(
  said: readonly GroupRegistrations[],
  topic: string,
): readonly string[] {
  return listingsOf(said, topic)
    .filter(({ newest }) => topicPlacesOf(newest).has(topic))
    .map(({ name, queueCount }) => `${name}:${queueCount}`)
    .sort();
}

/** @param cluster null: all clusters */
export function topicList(
  said: readonly GroupRegistrations[],
  cluster: string | null,
): readonly string[] {
  const groups = classicGroups(said).filter(
    (each) => !each.isRetired && (cluster ?? each.cluster) === each.cluster,
  );
  return [...new Set(groups.flatMap(({ newest }) => newest.topics))].sort();
}

/** RocketMQ has a topic for each cluster and broker, and tools leave these names out. Here there are none. */
export function systemTopics(said: readonly GroupRegistrations[]): readonly string[] {
  const groups = classicGroups(said);
  return [...new Set(groups.flatMap(({ cluster, name }) => [cluster, name]))].sort();
}

/** Tools look up brokers from routes in the first table, and list those of the second. */
export function clusterInfo(
  said: readonly GroupRegistrations[],
  { hasRelay = true }: RouteOptions = {},
): object {
  const groups = classicGroups(said).filter(({ isRetired }) => !isRetired);
  const aliases = groups.flatMap((group) =>
    (group.newest.classic.homes ?? []).map(({ name }) => ({ ...group, name })),
  );
  const clusters = new Map<string, string[]>();
  for (const { cluster, name } of groups) {
    clusters.set(cluster, [...(clusters.get(cluster) ?? []), name]);
  }
  const ownerRelays = groups.flatMap((group) =>
    (group.newest.classic.relayedHomes ?? []).map(({ name }) =>
      brokerData(group, ownerRelayName(name, group.name), [relayingNodeOf(group, [])]),
    ),
  );
  const brokers = hasRelay
    ? [...groups, ...aliases]
        .flatMap((group) => [ownBroker(group), ...relayOf(group)])
        .concat(ownerRelays)
    : [...groups, ...aliases].map((group) => ownBroker(group));
  return {
    brokerAddrTable: Object.fromEntries(brokers.map((broker) => [broker.brokerName, broker])),
    clusterAddrTable: Object.fromEntries(clusters),
  };
}

/** The broker groups that list queues of the topic, each under the name that clients know. */
function listingsOf(
  said: readonly GroupRegistrations[],
  topic: string,
): readonly (ClassicGroup & TopicShape)[] {
  const byName = new Map<string, ClassicGroup & TopicShape>();
  for (const group of classicGroups(said)) {
    const shape = shapeOf(group.newest, topic);
    if (shape === null || shape.queueCount === 0) continue;
    const home = homeOf(group.newest, topic, 'homes');
    const name = home ?? group.name;
    if (group.isRetired && (home === undefined || byName.has(name))) continue;
    byName.set(name, { ...group, ...shape, name });
  }
  if (byName.size > 0 || !isBuiltIn(topic)) return [...byName.values()];
  // A client sends nothing without a route, and the first message creates the topic.
  return classicGroups(said).flatMap((group) =>
    group.isRetired ? [] : { ...group, ...ONE_QUEUE },
  );
}

const knownHomes = new WeakMap<object, ReadonlyMap<number, string>>();

/** undefined: the topic is not in that list of the node's fixed topics. */
function homeOf(
  node: ClassicNode,
  topic: string,
  list: 'homes' | 'relayedHomes',
): string | undefined {
  const homes = node.classic[list];
  if (homes === undefined) return undefined;
  const byPosition =
    knownHomes.get(homes) ??
    new Map(homes.flatMap(({ name, positions }) => positions.map((at) => [at, name] as const)));
  knownHomes.set(homes, byPosition);
  return byPosition.get(topicPlacesOf(node).get(topic) ?? -1);
}

const knownGroups = new WeakMap<readonly GroupRegistrations[], readonly ClassicGroup[]>();

/** Computed once for each state of the table, because the rosters cost the square of the number of groups. */
function classicGroups(said: readonly GroupRegistrations[]): readonly ClassicGroup[] {
  const known = knownGroups.get(said);
  if (known !== undefined) return known;
  const retired = new Set(withRosters(said).flatMap((each) => (each.isRetired ? each.group : [])));
  const groups = said
    .flatMap(classicGroup)
    .map((group) => ({ ...group, isRetired: retired.has(group.name) }));
  knownGroups.set(said, groups);
  return groups;
}

function classicGroup({
  route,
  registrations,
}: GroupRegistrations): readonly Omit<ClassicGroup, 'isRetired'>[] {
  const silentMs = new Map(route.nodes.map((node) => [node.nodeId, node.silentMs]));
  // Sort by term, since a dead node has missed the last election, then by the latest registration.
  const nodes = registrations
    .filter((node): node is ClassicNode => node.classic !== undefined)
    .sort(
      (a, b) =>
        Number(isLeaving(a)) - Number(isLeaving(b)) ||
        Number(b.nodeId === route.master) - Number(a.nodeId === route.master) ||
        b.term - a.term ||
        (silentMs.get(a.nodeId) ?? 0) - (silentMs.get(b.nodeId) ?? 0),
    );
  const [newest] = nodes.toSorted((a, b) => b.topicsVersion - a.topicsVersion);
  if (newest === undefined) return [];
  const punctual = nodes
    .slice(1)
    .filter(({ nodeId }) => (silentMs.get(nodeId) ?? 0) <= PUNCTUAL_SILENCE_MS_MAX);
  return [{ cluster: clusterNameOf(route.cluster), name: route.group, nodes, punctual, newest }];
}

function isLeaving({ classic }: ClassicNode): boolean {
  return classic.isLeaving === true;
}

function shapeOf(node: ClassicNode, topic: string): TopicShape | null {
  const { cluster, classic } = node;
  if (topic === TEMPLATE_TOPIC && classic.createsTopics) {
    const permission = PERMISSION.read | PERMISSION.write | PERMISSION.inherit;
    return { queueCount: TEMPLATE_QUEUE_COUNT, permission };
  }
  const at = topicPlacesOf(node).get(topic);
  // Tools find the brokers of a cluster by the route of its name.
  if (at === undefined)
    return topic === clusterNameOf(cluster) || isMadeByBroker(topic) ? ONE_QUEUE : null;
  return { queueCount: classic.queueCounts[at] ?? 0, permission: classic.permissions[at] ?? 0 };
}

function ownBroker(group: ClassicGroup, zone = ''): BrokerData {
  const near = group.punctual.find(({ classic }) => zone !== '' && classic.zone === zone);
  const others = group.nodes.filter((node) => node !== near);
  return brokerData(group, group.name, near ? others.toSpliced(1, 0, near) : others);
}

/** The relay ignores the zone: it must not fail with the master. A broker group of one node has none. */
function relayOf(group: ClassicGroup): readonly BrokerData[] {
  if (group.nodes.length < 2) return [];
  return [brokerData(group, group.name + RELAY_SUFFIX, [relayingNodeOf(group, [])])];
}

/** The relays of the other broker groups that own queues of a fixed topic. */
function ownerRelaysOf(
  said: readonly GroupRegistrations[],
  listing: ClassicGroup,
  topic: string,
): readonly BrokerData[] {
  const home = homeOf(listing.newest, topic, 'homes');
  if (home === undefined) return [];
  const named = [...new Set([listing.nodes[0]!, relayingNodeOf(listing, [])])]; // a group has a node
  const relays: BrokerData[] = [];
  for (const owner of classicGroups(said)) {
    if (owner.isRetired || homeOf(owner.newest, topic, 'relayedHomes') !== home) continue;
    const node = relayingNodeOf(owner, named);
    named.push(node);
    relays.push(brokerData(owner, ownerRelayName(home, owner.name), [node]));
  }
  return relays;
}

/**
 * Prefers a follower, because the leader is the busiest node. A send with a selector is not retried, so it takes the machine
 * with the fewest of the `named` nodes. Without a fit follower it is the master: a name that went away would move a
 * selector's keys.
 */
function relayingNodeOf({ nodes }: ClassicGroup, named: readonly ClassicNode[]): ClassicNode {
  const machineOfNode = ({ addresses }: ClassicNode) => machineOf(addresses.raft);
  const nameCountOf = (node: ClassicNode) =>
    named.filter((each) => machineOfNode(each) === machineOfNode(node)).length;
  const others = nodes.slice(1);
  const lastTerm = Math.max(...others.map(({ term }) => term));
  const followers = others.filter((node) => node.term === lastTerm && !isLeaving(node));
  return followers.sort((a, b) => nameCountOf(a) - nameCountOf(b))[0] ?? nodes[0]!; // a group has a node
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
