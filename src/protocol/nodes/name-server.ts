/** What brokers register with a name server, and the routes that it returns. */
import { unreachable } from '../../base/assert.ts';
import { NODE_ID, NodeId, Term } from '../../base/units.ts';
import { MEMBER_COUNT_MAX } from '../../raft/membership.ts';
import { listOf, optional, term, word } from '../requests/call-fields.ts';
import { FINGERPRINT, REVOKED_CERTIFICATES_MAX } from '../requests/certificates.ts';
import {
  type FieldType,
  field,
  flag,
  list,
  text,
  textOrNull,
  u32,
  u32List,
  u64,
  type ValueOf,
} from '../wire/record-fields.ts';
import {
  InvalidValue,
  NOTHING,
  requireValid,
  single,
  unary,
  type ValueIn,
  wireMessage,
} from './define-method.ts';

/** The term of a registration tells its incarnation. */
export { incarnationOf, isBefore } from '../../raft/incarnation.ts';

export type NodeName = ValueOf<Pick<typeof NODE_FIELDS, 'cluster' | 'group' | 'nodeId'>>;
export type RegisteredAddresses = ValueIn<typeof presentAddresses>;
export type ClassicPort = ValueIn<typeof classicPort>;
export type Registration = ValueIn<typeof registration>;
export type Roster = ValueIn<typeof roster>;
export type Unregistration = ValueIn<typeof unregistration>;
export type KeysKnown = ValueIn<typeof keysKnown>;
export type GroupRoute = ValueIn<typeof groupRoute>;

/** What a name server last answered to a process. `new`: nothing yet. `outclaimed`: its claim met `otherHistory`. */
const STANDINGS = ['new', 'served', 'refused', 'outclaimed'] as const;
export type Standing = (typeof STANDINGS)[number];

/**
 * `lowerTerm`: another claim has a higher term. `sameTerm`: another node claimed this very term. `otherHistory`: the
 * leader of these names belongs to another Raft group. Only a node that lists its members gets that, leader or not.
 */
export type ClaimRefusal = 'lowerTerm' | 'sameTerm' | 'otherHistory';

export type RegisterOutcome =
  /** `rivals`: the histories that are refused under the same broker name. */
  | { readonly kind: 'recorded'; readonly rivals?: readonly string[] }
  /**
   * `served`: the cluster id that counts under this broker name; null: none. `isReplaced`: the caller's history is refused
   * for good.
   */
  | { readonly kind: 'historyRefused'; readonly served: string | null; readonly isReplaced?: true }
  /** The node is in no route. */
  | {
      readonly kind: 'claimRefused';
      readonly why: ClaimRefusal;
      readonly highestTerm: Term;
      readonly highestNodeId: NodeId;
    }
  /** Nothing was recorded: the group has failed over, and this later incarnation has had a leader. */
  | { readonly kind: 'superseded'; readonly incarnation: number }
  /** Nothing was recorded: an operator has declared the group lost. */
  | { readonly kind: 'lost' }
  | { readonly kind: 'stale'; readonly sequenceSeen: number };

export interface TopicRoute {
  readonly topic: string;
  readonly groups: readonly GroupRoute[];
}

/** `groups`: each group that `topics` names, once. */
export interface Routes {
  readonly topics: readonly TopicRoute[];
  readonly groups: readonly GroupRoute[];
}

export function historyRefusalText({ cluster, group }: NodeName, served: string | null): string {
  const why = served === null ? 'it was refused before' : `it serves ${group} of ${served}`;
  return `refuses ${group} of ${cluster}: ${why}. If ${cluster} counts, restart the name servers with --serve-only ${group}=${cluster}`;
}

export function outclaimedText({ cluster, group, nodeId }: NodeName): string {
  return `refuses ${group} of ${cluster} at node ${nodeId}: other nodes were founded under the same names, and keep another log. Stop the ones that must not serve; if those are the others, restart the name servers and this node`;
}

export function lostText(group: string, witness: string): string {
  return `Broker group ${group} was declared lost, and must not serve again, says ${witness}`;
}

export function replacedText({ cluster, group }: NodeName): string {
  return `Broker group ${group} of ${cluster} was replaced by a restore or recovery, and must not serve again. To read its data, start it without name servers and clients`;
}

/** RocketMQ allows 127 characters in a topic and 255 in a group; namespaces are folded in. */
const NAME_LENGTH_MAX = 512;
const ROSTER_LENGTH_MAX = 10_000;

function requireLength(value: string, name: string, lengthMin: number): void {
  if (value.length >= lengthMin && value.length <= NAME_LENGTH_MAX) return;
  throw new InvalidValue(
    `Cannot decode ${name}: ${value.length} characters, not ${lengthMin} to ${NAME_LENGTH_MAX}`,
  );
}

function checkedNodeId(value: string): NodeId {
  if (NODE_ID.test(value)) return NodeId(value);
  throw new InvalidValue(
    `Cannot decode node_id: '${value.slice(0, 80)}' is not a short plain word`,
  );
}

const nodeId: FieldType<NodeId> = {
  name: 'node id',
  wireType: text.wireType,
  absent: undefined,
  write: text.write,
  read: (reader) => checkedNodeId(reader.text()),
};

/** Empty where the node does not listen. */
const presentAddresses = wireMessage({
  raft: field(1, text),
  grpc: field(2, text),
  http: field(3, text),
}).checked((each) => {
  for (const [port, address] of Object.entries(each)) requireLength(address, `${port} address`, 0);
});
const addresses: FieldType<RegisteredAddresses> = {
  ...presentAddresses,
  absent: { raft: '', grpc: '', http: '' },
};

const homeList = optional(list({ name: field(1, text), positions: field(2, u32List) }));

/** What clients of RocketMQ 4 are told about a node. */
const classicPort = wireMessage({
  address: field(1, text),
  /** One count for each topic of the registration, in the same order. */
  queueCounts: field(2, u32List),
  /** RocketMQ's permission bits, in the same order. */
  permissions: field(3, u32List),
  /** The first message to a topic creates it. */
  createsTopics: field(4, flag),
  /** The broker names under which the node lists fixed topics, each with the positions of those topics. */
  homes: field(5, homeList),
  /** Clients in this zone get this node as the first slave. */
  zone: field(9, optional(text)),
  /** The homes of fixed topics that another broker group lists, and of which this one owns a queue. */
  relayedHomes: field(10, homeList),
  /** The node is drained or being removed, so sends should go elsewhere. */
  isLeaving: field(11, optional(flag)),
}).checked(({ address, homes = [], relayedHomes = [], zone = '' }) => {
  requireLength(zone, 'zone', 0);
  requireLength(address, 'classic address', 1);
  for (const each of [homes, relayedHomes]) {
    requireValid(each.length <= ROSTER_LENGTH_MAX, 'Cannot decode classic: too many homes');
    for (const { name } of each) requireLength(name, 'home', 1);
  }
});

const NODE_FIELDS = {
  cluster: field(1, text),
  group: field(2, text),
  nodeId: field(3, nodeId),
  storeUuid: field(4, text),
  term: field(5, term),
};

function checkNode({ cluster, group, storeUuid }: ValueOf<typeof NODE_FIELDS>): void {
  requireLength(cluster, 'cluster', 1);
  requireLength(group, 'group', 1);
  requireLength(storeUuid, 'store_uuid', 0);
}

/** What a broker knows about the broker groups of its cluster, whether they run or not. */
const roster = wireMessage({
  groups: field(
    1,
    list({ group: field(1, text), isRetired: field(2, flag), isLost: field(3, optional(flag)) }),
  ),
  /** Histories whose place a restored or recovered group has taken. */
  replaced: field(2, list({ cluster: field(1, text), group: field(2, text) })),
}).checked(({ groups, replaced }) => {
  const isShort = groups.length + replaced.length <= ROSTER_LENGTH_MAX;
  requireValid(isShort, `Cannot decode roster: more than ${ROSTER_LENGTH_MAX} entries`);
  for (const { group } of [...groups, ...replaced]) requireLength(group, 'group', 1);
  for (const { cluster } of replaced) requireLength(cluster, 'cluster', 1);
});

const registration = wireMessage({
  ...NODE_FIELDS,
  claimsLeadership: field(6, flag),
  addresses: field(7, addresses),
  topics: field(8, listOf(text)),
  /** The applied index that `topics` belongs to. */
  topicsVersion: field(9, u64),
  /** Rises with every registration and unregistration of a node. */
  sequence: field(10, u64),
  /** Absent: the node serves no clients of RocketMQ 4. */
  classic: field(11, optional(classicPort)),
  standing: field(12, word(STANDINGS, 'new')),
  /** Absent if the node knows of no other group or history. */
  roster: field(20, optional(roster)),
  /** The fingerprints of the cluster's revoked certificates; absent if there are none. */
  revoked: field(21, optional(listOf(text))),
  /** The node's Raft group, with an empty uuid for a store that is not recorded yet. Absent before 0.7.0. */
  members: field(22, optional(list({ nodeId: field(1, nodeId), storeUuid: field(2, text) }))),
}).checked((node) => {
  checkNode(node);
  const { topics, classic, revoked = [], members = [] } = node;
  requireValid(members.length <= MEMBER_COUNT_MAX, 'Cannot decode members: too many');
  for (const { storeUuid } of members) requireLength(storeUuid, 'store_uuid', 0);
  requireValid(
    revoked.length <= REVOKED_CERTIFICATES_MAX && revoked.every((each) => FINGERPRINT.test(each)),
    'Cannot decode revoked: not a list of fingerprints',
  );
  for (const topic of topics) requireLength(topic, 'topic', 1);
  if (classic === undefined) return;
  requireValid(
    classic.queueCounts.length === topics.length && classic.permissions.length === topics.length,
    'Cannot decode classic: not one queue count for each of the topics',
  );
});

const unregistration = wireMessage({ ...NODE_FIELDS, sequence: field(6, u64) }).checked(checkNode);

const REPLY_FIELDS = {
  claimRefusal: field(1, optional(text)),
  highestTerm: field(2, optional(term)),
  highestNodeId: field(3, optional(text)),
  sequenceSeen: field(4, optional(u64)),
  isHistoryRefused: field(5, optional(flag)),
  otherClusters: field(6, listOf(text)),
  isReplaced: field(7, optional(flag)),
  laterIncarnation: field(8, optional(u64)),
  isLost: field(9, optional(flag)),
};
type RegisterReply = ValueOf<typeof REPLY_FIELDS>;

function replyOf(outcome: RegisterOutcome): RegisterReply {
  switch (outcome.kind) {
    case 'recorded':
      return { otherClusters: outcome.rivals ?? [] };
    case 'historyRefused':
      return {
        isHistoryRefused: true,
        ...(outcome.isReplaced && { isReplaced: true }),
        otherClusters: outcome.served === null ? [] : [outcome.served],
      };
    case 'claimRefused':
      return { ...outcome, claimRefusal: outcome.why, otherClusters: [] };
    case 'superseded':
      return { laterIncarnation: outcome.incarnation, otherClusters: [] };
    case 'lost':
      return { isLost: true, otherClusters: [] };
    case 'stale':
      return { sequenceSeen: outcome.sequenceSeen, otherClusters: [] };
    default:
      return unreachable(outcome);
  }
}

function outcomeOf(reply: RegisterReply): RegisterOutcome {
  const { claimRefusal: why = '', sequenceSeen = 0, otherClusters: rivals } = reply;
  if (sequenceSeen !== 0) return { kind: 'stale', sequenceSeen };
  if (reply.isLost) return { kind: 'lost' };
  if (reply.laterIncarnation) return { kind: 'superseded', incarnation: reply.laterIncarnation };
  if (reply.isHistoryRefused) {
    return {
      kind: 'historyRefused',
      served: rivals[0] ?? null,
      ...(reply.isReplaced && { isReplaced: true }),
    };
  }
  if (why === '') return { kind: 'recorded', ...(rivals.length > 0 && { rivals }) };
  requireValid(
    why === 'lowerTerm' || why === 'sameTerm' || why === 'otherHistory',
    `Cannot decode RegisterReply: claim_refusal is '${why}'`,
  );
  const { highestTerm = Term(0), highestNodeId = '' } = reply;
  return { kind: 'claimRefused', why, highestTerm, highestNodeId: checkedNodeId(highestNodeId) };
}

const registeredNode = wireMessage({
  nodeId: field(1, nodeId),
  storeUuid: field(2, text),
  term: field(3, term),
  addresses: field(4, addresses),
  silentMs: field(5, u64),
});

/** An empty text is null. */
const master: FieldType<NodeId | null> = {
  ...textOrNull,
  absent: null,
  read: (reader) => {
    const value = reader.text();
    return value === '' ? null : checkedNodeId(value);
  },
};

const groupRoute = wireMessage({
  cluster: field(1, text),
  group: field(2, text),
  master: field(3, master),
  claimTerm: field(4, term),
  topicsVersion: field(5, u64),
  /** Empty if the group is known only from the rosters of other groups. */
  nodes: field(6, listOf(registeredNode)),
  isRetired: field(20, optional(flag)),
});

/** Each broker group travels once; topics refer to it by position. */
const routes = wireMessage({
  topics: field(1, list({ topic: field(1, text), positions: field(2, u32List) })),
  groups: field(2, listOf(groupRoute)),
}).mapped<Routes>(
  ({ topics, groups }) => {
    const positions = new Map(groups.map((group, position) => [group, position]));
    const positionOf = (group: GroupRoute) => positions.get(group)!; // see Routes
    return {
      topics: topics.map((each) => ({ topic: each.topic, positions: each.groups.map(positionOf) })),
      groups,
    };
  },
  ({ topics, groups }) => {
    const groupAt = (position: number): GroupRoute => {
      const group = groups[position];
      if (group !== undefined) return group;
      throw new InvalidValue(`Cannot decode RoutesReply: group ${position} of ${groups.length}`);
    };
    return {
      topics: topics.map(({ topic, positions }) => ({ topic, groups: positions.map(groupAt) })),
      groups,
    };
  },
);

/** Anybody may ask, so a name server only confirms the fingerprints that the caller has. */
const keysKnown = wireMessage({
  /** 0: the name server has no `access-key-file`. */
  keyCount: field(1, u32),
  fingerprints: field(2, listOf(text)),
  /** The fingerprint of the certificate that it serves. */
  certificate: field(3, optional(text)),
});

export const NAME_SERVER_METHODS = {
  register: unary(
    '/mqraft.NameServer/Register',
    registration,
    wireMessage(REPLY_FIELDS).mapped(replyOf, outcomeOf),
  ),
  /** Returns whether the node was removed. */
  unregister: unary('/mqraft.NameServer/Unregister', unregistration, single(flag)),
  routes: unary('/mqraft.NameServer/Routes', single(listOf(text)), routes),
  groups: unary('/mqraft.NameServer/Groups', NOTHING, single(listOf(groupRoute))),
  keys: unary('/mqraft.NameServer/Keys', single(listOf(text)), keysKnown),
};
