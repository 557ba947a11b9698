/** Filters and bounds the clients that a node lists, and joins the lists of several. */
import type { ClientListRequest, ListedClient } from '../../protocol/requests/page-activity.ts';
import type { AnswerTo } from './broker-api.ts';
import { CLIENT_LIST } from './limits/queries.ts';

export type ClientList = AnswerTo<ClientListRequest>;

/** A client with all its topics. */
export type ConnectedClient = Omit<ListedClient, 'topicCount' | 'node'>;

export function clientListOf(
  all: Iterable<ConnectedClient>,
  { find, group, grpcRole, topic }: ClientListRequest,
): ClientList {
  const part = find.toLowerCase();
  const has = (text: string): boolean => text.toLowerCase().includes(part);
  const clients: ListedClient[] = [];
  const topicsMax = grpcRole === undefined ? CLIENT_LIST.topicsMax : CLIENT_LIST.topicsForToolsMax;
  for (const { filters = [], ...client } of all) {
    const { address, clientId, role, topics } = client;
    if (grpcRole !== undefined && (client.protocol !== 'grpc' || role !== grpcRole)) continue;
    if (group !== '' && (role !== 'consumer' || client.group !== group)) continue;
    if (topic !== '' && !topics.includes(topic)) continue;
    if (![clientId, address, client.group, client.user ?? ''].some(has) && !topics.some(has))
      continue;
    if (clients.length === CLIENT_LIST.perNodeMax) {
      return { kind: 'clients', clients, isCut: true, silentNodes: [] };
    }
    clients.push({
      ...client,
      language: short(client.language),
      version: short(client.version),
      group: short(client.group),
      topics: topics.slice(0, topicsMax).map(short),
      ...(grpcRole !== undefined && { filters: filters.slice(0, topicsMax).map(short) }),
      topicCount: topics.length,
      node: '',
    });
  }
  return { kind: 'clients', clients, isCut: false, silentNodes: [] };
}

/** Clients announce these texts, and nothing else has checked their length. */
function short(text: string): string {
  return text.slice(0, CLIENT_LIST.textLengthMax);
}

export function joinClientLists(lists: readonly ClientList[], countMax: number): ClientList {
  const clients = lists.flatMap((list) => list.clients);
  return {
    kind: 'clients',
    clients: clients.slice(0, countMax),
    isCut: clients.length > countMax || lists.some(({ isCut }) => isCut),
    silentNodes: [...new Set(lists.flatMap(({ silentNodes }) => silentNodes))],
  };
}

export function silentList(nodeId: string): ClientList {
  return { kind: 'clients', clients: [], isCut: false, silentNodes: [nodeId] };
}
