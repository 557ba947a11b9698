/**
 * Where clients go: QueryRoute and QueryAssignment. Both are answered from what this node knows, so
 * that they work during elections; the leader is asked only about topics that are unknown here.
 *
 * For official clients, routes name nodes, never the leader: every node serves every request, so a change of leader
 * changes no route. A broker is named after the nodes whose addresses it has, because the Node client
 * follows a broker whose addresses changed only when its name changed too.
 *
 * A topic may be in several broker groups: the queues of each follow each other, this node's group first, so that a
 * client that tries again at once nearly always stays in a group, which then recognises the message.
 */

import { PERMISSION } from '../../../../protocol/grpc-v2/enums.ts';
import type {
  MessageQueue,
  QueryAssignmentRequest,
  QueryRouteRequest,
  Resource,
  WireBroker,
  WireBrokerGroup,
} from '../../../../protocol/grpc-v2/types.ts';
import { consumes, type Needs, onTopic } from '../../../../protocol/security/access.ts';
import { ask, BrokerError, type CallContext, type TopicRoute } from '../../../common/broker-api.ts';
import { CONSUME_LIMITS } from '../../../common/limits/consume.ts';
import { DEFAULT_QUEUE_COUNT } from '../../../common/limits/metadata.ts';
import { BUNDLE_TOPIC, checkTopicName, isReservedKind } from '../../../common/names.ts';
import { routableNodes } from '../../../common/routable-nodes.ts';
import type { TopicView } from '../../../common/views.ts';
import { endpointsOf } from '../addresses.ts';
import type { Caller } from '../caller.ts';
import { endpointsWithOthers } from '../dialing.ts';
import type { Environment } from '../environment.ts';
import { isOwnAgent } from '../own-client.ts';
import { storageName } from '../resource-names.ts';
import { CODE, OK, StatusError } from '../status-codes.ts';
import type { UnaryResponse } from '../unary.ts';
import { typesKnownTo } from './known-types.ts';

/** RocketMQ's permission bits. */
const READ_BIT = 4;
const WRITE_BIT = 2;
/** "The server picks the queue". */
const ANY_QUEUE = -1;
/** Clients send to brokers of this id only: it marks what RocketMQ calls the master. */
const MASTER_BROKER_ID = 0;

export interface QueryRouteResponse extends UnaryResponse {
  readonly messageQueues: readonly MessageQueue[];
  readonly brokerGroups?: readonly WireBrokerGroup[];
  readonly fixedQueueCount?: number;
  readonly batchSizeMax?: number;
}

/** Routes are answered locally, without a broker request, so their permission is checked here. */
export function usesTopic({ topic }: QueryRouteRequest, { namespace }: Caller): Needs {
  return [onTopic(storageName(topic, namespace), 'get', 'pub', 'sub')];
}

export async function queryRoute(
  environment: Environment,
  request: QueryRouteRequest,
  caller: Caller,
  context: CallContext,
): Promise<QueryRouteResponse> {
  const routes = await findTopic(environment, request.topic, caller, context, true);
  // Producers go where messages can be stored, consumers everywhere. Any node passes a send on to the owner.
  const best = Math.max(...routes.map(fitnessForSends));
  const messageQueues = routes.flatMap((route) => {
    const bits = fitnessForSends(route) < best ? READ_BIT : READ_BIT | WRITE_BIT;
    const permission = wirePermission(route.topic.permission & bits);
    const acceptMessageTypes = typesKnownTo(caller.software, route.topic.messageTypes);
    const brokers = brokersFor(environment, route, caller);
    return queuesRoundRobin(brokers, queueIdsOf(route.topic)).map((queue) => ({
      ...queue,
      topic: request.topic,
      permission,
      acceptMessageTypes,
    }));
  });
  if (messageQueues.every(({ permission }) => permission === PERMISSION.none)) {
    throw new StatusError(
      CODE.forbidden,
      `The topic "${request.topic?.name}" has no queue that can be read or written`,
    );
  }
  if (!isOwnAgent(caller.software.grpcLibrary)) return { status: OK, messageQueues };
  const brokerGroups = routes.map((route) => brokerGroupOf(environment, route, best));
  const fixedQueueCount = routes.find(({ topic }) => topic.isFixed)?.topic.queueCount ?? 0;
  const { batchSizeMax } = CONSUME_LIMITS;
  return { status: OK, messageQueues, brokerGroups, fixedQueueCount, batchSizeMax };
}

function brokerGroupOf(environment: Environment, route: Route, fitness: number): WireBrokerGroup {
  const nodes = routedNodesOf(environment, route);
  return {
    name: route.group,
    nodes: nodes.map(({ nodeId, address }) => ({ name: nodeId, address })),
    leader: nodes.find(({ isLeader }) => isLeader)?.nodeId ?? '',
    takesSends: fitnessForSends(route) === fitness,
    hasOrder: route.topic.hasOrder === true,
    queueIds: route.topic.ownedQueueIds ?? [],
  };
}

function fitnessForSends({ hasLeader, topic }: Route): number {
  return (hasLeader ? 2 : 0) + (topic.isClosed === true ? 0 : 1);
}

/** The Node.js producer uses only entries of queue 0, so every node has one. */
function queueIdsOf({ isFixed, ownedQueueIds = [], queueCount }: TopicView): readonly number[] {
  if (isFixed === true) return [...new Set([0, ...ownedQueueIds])];
  return Array.from({ length: queueCount }, (_, id) => id);
}

/**
 * Queue 0 of every broker, then queue 1 of every broker, and so on. After a failure some clients
 * try the next entry of the list at once (Python), others the next entry of another broker name
 * (Java, Go, Node, C#, C++). In this order both meet each node once before they meet one again:
 * any run of as many entries as there are brokers names every broker.
 */
export function queuesRoundRobin<Broker>(
  brokers: readonly Broker[],
  queueIds: readonly number[],
): readonly { readonly id: number; readonly broker: Broker }[] {
  return queueIds.flatMap((id) => brokers.map((broker) => ({ id, broker })));
}

export interface QueryAssignmentResponse extends UnaryResponse {
  readonly assignments: readonly { readonly messageQueue: MessageQueue }[];
}

export function consumesTopic(
  { topic, group: consumerGroup }: QueryAssignmentRequest,
  { namespace }: Caller,
): Needs {
  return consumes({
    topic: storageName(topic, namespace),
    group: storageName(consumerGroup, namespace),
  });
}

/**
 * Every consumer gets the same list, with one entry per node: messages are distributed at receive time. An OK answer is never
 * empty, because that would make clients drop their work.
 */
export async function queryAssignment(
  environment: Environment,
  request: QueryAssignmentRequest,
  caller: Caller,
  context: CallContext,
): Promise<QueryAssignmentResponse> {
  const routes = await findTopic(environment, request.topic, caller, context, false);
  if (routes.every(({ topic }) => (topic.permission & READ_BIT) === 0)) {
    throw new StatusError(CODE.forbidden, `The topic "${request.topic?.name}" is not readable`);
  }
  const brokers = routes.flatMap((route) => brokersFor(environment, route, caller));
  const assignments = brokers.map((broker) => ({
    messageQueue: {
      topic: request.topic,
      id: ANY_QUEUE,
      permission: PERMISSION.readWrite,
      broker,
      acceptMessageTypes: [],
    },
  }));
  return { status: OK, assignments };
}

/** The topic in one broker group. */
interface Route extends Omit<TopicRoute, 'topic'> {
  readonly topic: TopicView;
  /** Prefix of the group's broker names. */
  readonly brokerPrefix: string;
}

async function findTopic(
  environment: Environment,
  resource: Resource | null,
  caller: Caller,
  context: CallContext,
  mayCreate: boolean,
): Promise<readonly Route[]> {
  const name = storageName(resource, caller.namespace);
  checkTopicName(name);
  const known = await routesOf(environment, name, environment.gateway.local.topic(name));
  if (known.length > 0) return known;
  const described = await describe(environment, name, context);
  if (described === null && mayCreate) await create(environment, name, context);
  const topic = described ?? (mayCreate ? await describe(environment, name, context) : null);
  const found = await routesOf(environment, name, topic);
  if (found.length > 0) return found;
  // Clients and their tests look for this very sentence, two blanks included.
  throw new StatusError(
    CODE.topicNotFound,
    `CODE: 17  DESC: No topic route info in name server for the topic: ${resource?.name ?? ''}`,
  );
}

/** @param topic what this node's group has */
async function routesOf(
  { clusterName, gateway, groupId }: Environment,
  name: string,
  topic: TopicView | null,
): Promise<readonly Route[]> {
  const others = await gateway.elsewhere(name);
  // These are read after the answer, which brings them up to date.
  const nodes = gateway.local.liveNodes();
  const isUnused = (gateway.local.topic(name) ?? topic)?.isUnused === true;
  const own = { group: groupId, topic, nodes, hasLeader: gateway.local.hasLeader() };
  const routes = [own, ...others];
  // Broker groups may have nodes with equal names. The first group keeps the unqualified names that it had when it was alone.
  const [first] = routes.map(({ group: brokerGroup }) => brokerGroup).sort();
  const isServedElsewhere = others.some((route) => route.topic !== null && route.hasLeader);
  return routes.flatMap((route) => {
    const isNeedless = route === own && isUnused && isServedElsewhere;
    if (route.topic === null || isNeedless) return [];
    const brokerPrefix =
      route.group === first ? `${clusterName}-` : `${clusterName}-${route.group}.`;
    return [{ ...route, topic: route.topic, brokerPrefix }];
  });
}

async function describe(
  environment: Environment,
  topic: string,
  context: CallContext,
): Promise<TopicView | null> {
  try {
    const response = await ask(environment.gateway, { kind: 'topicDescribe', topic }, context);
    return response.topic;
  } catch (error) {
    if (error instanceof BrokerError && error.code === 'topicNotFound') return null;
    throw error;
  }
}

/** Clients ask for the route before the first send and treat "no such topic" as final, so auto-creation must happen here. */
async function create(
  environment: Environment,
  topic: string,
  context: CallContext,
): Promise<void> {
  const { gateway, logger } = environment;
  const mayCreate = topic === BUNDLE_TOPIC || gateway.local.settings()['auto-create-topics'];
  if (!mayCreate || isReservedKind(topic)) return;
  try {
    await gateway.makeTopic(topic, DEFAULT_QUEUE_COUNT, context);
    logger.info({ event: 'topic.autoCreated', topic }, 'Created a topic for a route query');
  } catch (error) {
    // The topic was created meanwhile with more queues, and the queue count never shrinks.
    if (!(error instanceof BrokerError && error.code === 'badRequest')) throw error;
  }
}

function wirePermission(bits: number): number {
  const readable = (bits & READ_BIT) !== 0;
  const writable = (bits & WRITE_BIT) !== 0;
  if (readable && writable) return PERMISSION.readWrite;
  if (readable) return PERMISSION.read;
  return writable ? PERMISSION.write : PERMISSION.none;
}

function routedNodesOf(environment: Environment, route: Route) {
  const { groupId, nodeId, advertisedAddress } = environment;
  const known = route.nodes.flatMap((node) => {
    // A peer that announced something other than an address is of no use to a client.
    const isAsked = route.group === groupId && node.nodeId === nodeId;
    const address = isAsked ? advertisedAddress : node.grpcAddress;
    const endpoints = endpointsOf(address);
    return endpoints === null ? [] : [{ ...node, address, endpoints }];
  });
  return routableNodes(known, nodeId);
}

function brokersFor(environment: Environment, route: Route, caller: Caller): WireBroker[] {
  const nodes = routedNodesOf(environment, route);
  // In the order of their names, so that every node reports the same addresses for an entry.
  const byName = nodes.toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  return nodes.map((node) => {
    const at = byName.indexOf(node);
    const ring = [...byName.slice(at), ...byName.slice(0, at)];
    const others = ring.slice(1).map((each) => each.endpoints);
    const endpoints = endpointsWithOthers(node.endpoints, others, caller.software);
    const listed = ring.slice(0, endpoints.addresses.length).map((each) => each.nodeId);
    return { name: route.brokerPrefix + listed.join('-'), id: MASTER_BROKER_ID, endpoints };
  });
}
