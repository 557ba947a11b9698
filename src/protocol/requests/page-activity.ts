/**
 * Requests of the web page: connected clients, the last hour, and current rates. For the first two, any node asks the
 * others, so no leader is needed.
 */
import { onCluster } from '../security/access.ts';
import { field, flag, list, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, optional, orNull, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { mergeByName } from './route-by.ts';

/** A classic client has one row for each of its producer groups and consumer groups. */
const client = {
  clientId: field(1, text),
  role: field(2, word(['producer', 'consumer'])),
  /** `unknown`: the client polls without a session, as `mq-raft consume` does. */
  protocol: field(3, word(['unknown', 'grpc', 'remoting'])),
  /** This field and the next three are empty if unknown. */
  address: field(4, text),
  language: field(5, text),
  version: field(6, text),
  group: field(7, text),
  /** The client's first few topics. Classic producers announce none. */
  topics: field(8, listOf(text)),
  topicCount: field(9, u32),
  /** The node that the client is connected to. */
  node: field(10, text),
  /** Absent if the client has not authenticated. */
  user: field(11, optional(text)),
  /** A gRPC consumer's filter for each of `topics`, if the request has `grpcRole`. */
  filters: field(15, optional(listOf(text))),
};

/** Empty fields match every client. */
export const clientList = defineRequest('clientList', 1033, {
  since: 3,
  answeredBy: 'askedNode',
  needs: [onCluster('get')],
  fields: {
    /** Part of the id, the address, the group or a topic, in any case. */
    find: field(1, text),
    topic: field(2, text),
    group: field(3, text),
    /** Lists only the asked node's own clients. */
    isLast: field(4, flag),
    /** Only the gRPC clients with this role, and more of their topics. */
    grpcRole: field(5, optional(word(['producer', 'consumer']))),
    /** If the asked broker group has no such client, it lists those of the others. */
    mayAskOtherGroups: field(6, optional(flag)),
  },
  answer: answer('clients', 1033, {
    clients: field(1, list(client)),
    /** A node has more clients than it lists. */
    isCut: field(2, flag),
    /** Clients of these nodes are missing. */
    silentNodes: field(3, listOf(text)),
  }),
  routeBy: 'askedGroup',
});

/** null: not known. Rates are in thousandths of a message a second. */
const sample = {
  /** The end of its period; a multiple of the period, so that the samples of all nodes align. */
  atMs: field(1, u64),
  storedRate: field(2, orNull(u64)),
  deliveredRate: field(3, orNull(u64)),
  lag: field(4, orNull(u64)),
  /** The node was leader throughout the period. Only a leader counts deliveries. */
  isLeaders: field(5, flag),
  /** What the node had applied when the period began. */
  fromIndex: field(6, u64),
};

/** The last hour of a broker group, oldest first. Periods of which no node has a sample are left out. */
export const trafficHistory = defineRequest('trafficHistory', 1034, {
  since: 3,
  answeredBy: 'askedNode',
  needs: [onCluster('get')],
  fields: {
    of: field(1, word(['all', 'topic', 'group'])),
    name: field(2, text),
    /** Only the asked node's own samples. */
    isLast: field(3, flag),
  },
  answer: answer('trafficHistory', 1034, { samples: field(1, list(sample)) }),
  routeBy: 'askedGroup',
});

/** Moving averages over about a minute, of the topics that get messages. */
export const topicRates = defineRequest('topicRates', 1035, {
  since: 3,
  needs: [onCluster('list')],
  fields: {},
  answer: answer('topicRates', 1035, {
    topics: field(1, list({ topic: field(1, text), storedPerMinute: field(2, u64) })),
  }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({
    ...a,
    topics: mergeByName(
      [...a.topics, ...b.topics],
      ({ topic }) => topic,
      (x, y) => ({ ...x, storedPerMinute: x.storedPerMinute + y.storedPerMinute }),
    ),
  }),
});

export type ListedClient = ValueOf<typeof client>;
export type ClientListRequest = RequestOf<typeof clientList>;
export type TrafficSample = ValueOf<typeof sample>;
export type TrafficHistoryRequest = RequestOf<typeof trafficHistory>;
