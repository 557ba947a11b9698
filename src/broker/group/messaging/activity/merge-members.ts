/** Builds the member list of a group from three views: sessions at the nodes, polls at the leader, and deliveries. */
import type { ConnectedConsumer, GroupMember } from '../../../../protocol/requests/activity.ts';
import type { ReceiveRequest } from '../../../common/broker-api.ts';
import { topicOfLiteHome } from '../../../common/names.ts';
import { filterText } from '../../../common/parse-sql-filter.ts';

export type Poller = Pick<ReceiveRequest, 'group' | 'topic' | 'clientId' | 'filter'>;

export interface MemberViews {
  /** A client appears once for each node that it is connected to. */
  readonly sessions: readonly ConnectedConsumer[];
  readonly pollers: readonly Poller[];
  /** Messages in flight, by client id. */
  readonly inFlightCounts: ReadonlyMap<string, number>;
}

type Queue = GroupMember['queues'][number];

/** Returns the members sorted by client id. */
export function mergeMembers({ sessions, pollers, inFlightCounts }: MemberViews): GroupMember[] {
  const connected = new Map(sessions.map((session) => [session.clientId, session]));
  // The filter of a poll overrides the subscription that the client announced at its start, because it is newer.
  for (const { clientId, filter, topic: polled } of pollers) {
    const topic = topicOfLiteHome(polled) ?? polled;
    const known = connected.get(clientId) ?? withoutSession(clientId);
    const others = known.subscriptions.filter((each) => each.topic !== topic);
    const subscriptions = [...others, { topic, filter: filterText(filter) }];
    connected.set(clientId, { ...known, subscriptions });
  }
  const queues = queuesByOwner(sessions);
  const clientIds = new Set([...connected.keys(), ...inFlightCounts.keys()]);
  // Replayed and handed-over messages are in flight under the empty client id, which is no member.
  clientIds.delete('');
  return [...clientIds].sort().map((clientId) => ({
    ...(connected.get(clientId) ?? withoutSession(clientId)),
    queues: queues.get(clientId) ?? [],
    isConnected: connected.has(clientId),
    inFlightCount: inFlightCounts.get(clientId) ?? 0,
  }));
}

/**
 * Finds client ids that several clients share. A classic client opens one connection per node, so two connections with
 * one id at the same node are two clients.
 */
export function withSharedIds(
  members: readonly GroupMember[],
  nodes: readonly { readonly consumers: readonly ConnectedConsumer[] }[],
): GroupMember[] {
  const shared = new Map<string, readonly string[]>();
  for (const { consumers } of nodes) {
    const byId = new Map<string, string[]>();
    for (const { clientId, address, protocol, isBroadcasting } of consumers) {
      if (protocol !== 'remoting' || isBroadcasting) continue;
      const addresses = byId.get(clientId) ?? [];
      byId.set(clientId, addresses);
      addresses.push(address);
      if (addresses.length > (shared.get(clientId)?.length ?? 1)) shared.set(clientId, addresses);
    }
  }
  return members.map((member) => {
    const sharedBy = shared.get(member.clientId);
    return sharedBy === undefined ? member : { ...member, sharedBy };
  });
}

/** Classic clients rebalance without telling the broker, so a queue belongs to the member that pulled it last. */
function queuesByOwner(sessions: readonly ConnectedConsumer[]): ReadonlyMap<string, Queue[]> {
  const latest = new Map<string, { readonly clientId: string; readonly queue: Queue }>();
  for (const { clientId, isBroadcasting, queues } of sessions) {
    for (const queue of queues) {
      const key = `${queue.topic} ${queue.queueId} ${isBroadcasting ? clientId : ''}`;
      if (queue.idleMs <= (latest.get(key)?.queue.idleMs ?? Infinity))
        latest.set(key, { clientId, queue });
    }
  }
  const owned = new Map(sessions.map(({ clientId }): [string, Queue[]] => [clientId, []]));
  for (const { clientId, queue } of latest.values()) owned.get(clientId)?.push(queue);
  return owned;
}

function withoutSession(clientId: string): ConnectedConsumer {
  const unknown = { protocol: 'unknown', address: '', language: '', version: '' } as const;
  return { clientId, ...unknown, isBroadcasting: false, subscriptions: [], queues: [] };
}
