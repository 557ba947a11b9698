/** What clients are doing right now: members of consumer groups, traffic counters, and a node's diagnostics. */
import { onCluster, onGroup } from '../security/access.ts';
import {
  field,
  flag,
  list,
  queueOffset,
  text,
  u32,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import { listOf, optional, orNull, word } from './call-fields.ts';
import { answer, defineRequest } from './define-request.ts';

/** `unknown`: the consumer has no session at any client port, as with `mq-raft consume` or a client that has left. */
const PROTOCOLS = ['unknown', 'grpc', 'remoting'] as const;

const subscription = {
  topic: field(1, text),
  /** Normalized, so that equal filters have equal text: `*`, `a || b` or `SQL amount > 5`. */
  filter: field(2, text),
};

const pulledQueue = {
  topic: field(1, text),
  queueId: field(2, u32),
  /** Time since the last pull. */
  idleMs: field(3, u64),
};

const consumer = {
  clientId: field(1, text),
  protocol: field(2, word(PROTOCOLS)),
  /** This field and the next two are empty if unknown. */
  address: field(3, text),
  language: field(4, text),
  version: field(5, text),
  isBroadcasting: field(6, flag),
  subscriptions: field(7, list(subscription)),
  queues: field(8, list(pulledQueue)),
};

const member = {
  ...consumer,
  /** false: the consumer is listed only because it left messages unacknowledged. */
  isConnected: field(9, flag),
  inFlightCount: field(10, u32),
  /** The addresses of the classic clients that use this client id; absent unless there are several. */
  sharedBy: field(20, optional(listOf(text))),
};

/** The oldest unconsumed message of a queue. */
const queueHead = {
  topic: field(1, text),
  queueId: field(2, u32),
  queueOffset: field(3, queueOffset),
  /** The age by the leader's clock, which also stamped the message. */
  ageMs: field(4, u64),
  /** 0 if the message is not in flight. */
  attempt: field(5, u32),
  clientId: field(6, text),
};

/** The leader collects this from every node. */
export const nodeConsumers = defineRequest('nodeConsumers', 56, {
  since: 2,
  answeredBy: 'askedNode',
  needs: 'operator',
  /** null: only the client ids, for all groups. */
  fields: { group: field(1, orNull(text)) },
  answer: answer('nodeConsumers', 56, {
    consumers: field(1, list(consumer)),
    groups: field(2, list({ group: field(1, text), clientIds: field(2, listOf(text)) })),
  }),
  routeBy: 'askedGroup',
});

export const groupDetails = defineRequest('groupDetails', 57, {
  since: 2,
  needs: ({ group }) => [onGroup(group, 'get', 'sub')],
  fields: { group: field(1, text) },
  answer: answer('groupDetails', 57, {
    members: field(1, list(member)),
    heads: field(2, list(queueHead)),
    /** Members that are connected only to these nodes are missing. */
    silentNodes: field(3, listOf(text)),
  }),
  routeBy: 'askedGroup',
  isLong: true,
});

const groupActivity = {
  group: field(1, text),
  memberCount: field(2, u32),
  lag: field(3, u64),
  /** Age of the oldest unconsumed message; 0 without lag. */
  lagMs: field(4, u64),
  inFlightCount: field(5, u64),
  deliveredCount: field(6, u64),
  isPaused: field(7, optional(flag)),
  /** The group has a filter, so `lag` and `lagMs` are upper bounds. */
  isFiltered: field(8, optional(flag)),
};

const topicActivity = {
  topic: field(1, text),
  storedCount: field(2, u64),
  storedBytes: field(3, u64),
  deliveredCount: field(4, u64),
};

/** The counters are the leader's own. Two answers of the same term give rates. */
export const activity = defineRequest('activity', 58, {
  since: 2,
  needs: [onCluster('list')],
  fields: { withTopics: field(1, flag) },
  answer: answer('activity', 58, {
    term: field(1, u64),
    monotonicMs: field(2, u64),
    groups: field(3, list(groupActivity)),
    topics: field(4, list(topicActivity)),
  }),
  routeBy: 'askedGroup',
  isLong: true,
});

const diagnosticFile = { name: field(1, text), text: field(2, text) };

/** A node's part of a support bundle. */
export const diagnostics = defineRequest('diagnostics', 59, {
  since: 2,
  answeredBy: 'askedNode',
  needs: 'operator',
  fields: {},
  answer: answer('diagnostics', 59, { files: field(1, list(diagnosticFile)) }),
  routeBy: 'askedGroup',
});

export type ConnectedConsumer = ValueOf<typeof consumer>;
export type GroupMember = ValueOf<typeof member>;
export type QueueHead = ValueOf<typeof queueHead>;
export type GroupActivity = ValueOf<typeof groupActivity>;
export type TopicActivity = ValueOf<typeof topicActivity>;
export type DiagnosticFile = ValueOf<typeof diagnosticFile>;
