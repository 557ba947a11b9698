/**
 * The connected clients, as tools list them. A classic client sends heartbeats to every node that a tool asks. A gRPC client
 * may be connected to any node, so those are collected.
 */
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { readExt } from '../../../../protocol/remoting/ext-fields.ts';
import { CONSUMER_LIST, PRODUCERS } from '../../../../protocol/remoting/requests.ts';
import type {
  ClientListRequest,
  ListedClient,
} from '../../../../protocol/requests/page-activity.ts';
import { ask } from '../../../common/broker-api.ts';
import { jsonAnswer, Refusal } from '../answer.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

/** RocketMQ's ordinal of 5.0.0. The gRPC clients have version numbers of their own, which tools do not know. */
const GRPC_VERSION = 413;
const KNOWN_LANGUAGES = new Set('JAVA CPP DOTNET PYTHON RUBY GO PHP RUST NODE_JS'.split(' '));
const GRPC_GROUP = {
  consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
  consumeType: 'CONSUME_PASSIVELY',
  messageModel: 'CLUSTERING',
};

export const getConsumerConnections: Handler = async ({ fields }, peer, environment) => {
  const { group } = readExt(CONSUMER_LIST, fields);
  const peers = [...environment.members.consumersOf(group)];
  const known = peers[0]?.heartbeat?.consumerGroups.get(group);
  // Tools ask one broker at random, which may lack the group's topics.
  const wanted = { grpcRole: 'consumer', group, mayAskOtherGroups: known === undefined } as const;
  const clients = group === '' ? [] : await grpcClients(wanted, peer, environment);
  if (known === undefined && clients.length === 0)
    throw new Refusal(
      CODE.consumerNotOnline,
      `No member of consumer group "${group}" is connected.`,
    );
  const classic = [...(known?.subscriptions ?? [])].map(([topic, { said }]) => [topic, said]);
  return jsonAnswer({
    connectionSet: [...peers.map(classicConnection), ...clients.map(grpcConnection)],
    ...(known?.said ?? GRPC_GROUP),
    subscriptionTable: Object.fromEntries([...clients.flatMap(subscriptionsOf), ...classic]),
  });
};

/** As in RocketMQ's proxy, each topic of a gRPC producer counts as its producer group. */
export const getProducerConnections: Handler = async ({ fields }, peer, environment) => {
  const { group } = readExt(PRODUCERS, fields);
  const peers = [...environment.members.peers].filter(({ heartbeat }) =>
    heartbeat?.producerGroups.has(group),
  );
  const wanted = { grpcRole: 'producer', topic: group } as const;
  const clients = group === '' ? [] : await grpcClients(wanted, peer, environment);
  const connectionSet = [...peers.map(classicConnection), ...clients.map(grpcConnection)];
  if (connectionSet.length > 0) return jsonAnswer({ connectionSet });
  throw new Refusal(CODE.systemError, `No member of producer group "${group}" is connected.`);
};

export const getAllProducers: Handler = async (_, peer, environment) => {
  const byGroup = new Map<string, object[]>();
  const add = (
    groups: Iterable<string>,
    { clientAddr, ...rest }: { readonly clientAddr: string },
  ) => {
    for (const group of groups) {
      const producers = byGroup.get(group) ?? [];
      producers.push({ ...rest, remoteIP: `/${clientAddr}` });
      byGroup.set(group, producers);
    }
  };
  for (const each of environment.members.peers)
    add(each.heartbeat?.producerGroups ?? [], classicConnection(each));
  for (const each of await grpcClients({ grpcRole: 'producer' }, peer, environment))
    add(each.topics, grpcConnection(each));
  return jsonAnswer({ data: Object.fromEntries(byGroup) });
};

/** Lists each client once. The node asks on its own behalf: dispatch.ts has checked the caller's narrower permission. */
export async function grpcClients(
  wanted: Partial<ClientListRequest>,
  peer: Peer,
  environment: Environment,
): Promise<readonly ListedClient[]> {
  const request: ClientListRequest = {
    kind: 'clientList',
    find: '',
    topic: '',
    group: '',
    isLast: false,
    ...wanted,
  };
  const { clients } = await ask(
    environment.nodeGateway,
    request,
    within(environment, peer, LIMITS.callMs),
  );
  return [...new Map(clients.map((each) => [each.clientId, each])).values()];
}

function classicConnection({ address, heartbeat, program }: Peer) {
  return { clientAddr: address, clientId: heartbeat?.clientId ?? '', ...program };
}

function grpcConnection({ address, clientId, language }: ListedClient) {
  return {
    clientAddr: address,
    clientId,
    language: KNOWN_LANGUAGES.has(language) ? language : 'OTHER',
    version: GRPC_VERSION,
  };
}

function subscriptionsOf({ filters, topics }: ListedClient) {
  return topics.map((topic, at) => {
    const filter = filters?.[at] ?? '*';
    const sql = /^SQL (.*)/s.exec(filter)?.[1];
    const tagsSet = sql !== undefined || filter === '*' ? [] : filter.split(' || ');
    const expressionType = sql === undefined ? 'TAG' : 'SQL92';
    return [topic, { topic, subString: sql ?? filter, expressionType, tagsSet }];
  });
}
