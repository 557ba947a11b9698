/** The filters of the classic members of this node, as the leader is told them. */
import { isFiltered } from '../../../../protocol/requests/consume.ts';
import type { GroupMembers, MessageFilter } from '../../../common/broker-api.ts';
import { retryTopicOf } from '../../../common/names.ts';
import { filterText } from '../../../common/parse-sql-filter.ts';
import type { ConsumerGroup, Subscription } from './heartbeat-body.ts';
import type { Peer } from './peer.ts';

type Reported = NonNullable<GroupMembers['filters']>[number];

/** Invariant: a filter from a pull is used only while the member's heartbeat has a placeholder for that topic. */
export class MemberFilters {
  /** By consumer group and topic: the filters of the pulls of members whose heartbeats name none. */
  readonly #pulledWith = new WeakMap<Peer, Map<string, MessageFilter>>();

  /** @returns whether the leader must be told */
  notePull(peer: Peer, group: string, topic: string, filter: MessageFilter): boolean {
    const member = peer.heartbeat?.consumerGroups.get(group);
    const subscription = member?.subscriptions.get(topic);
    if (!member || !subscription || !isPlaceholder(member, subscription)) return false;
    const filters = this.#pulledWith.get(peer) ?? new Map<string, MessageFilter>();
    const before = filters.get(`${group} ${topic}`);
    this.#pulledWith.set(peer, filters.set(`${group} ${topic}`, filter));
    return before === undefined || filterText(before) !== filterText(filter);
  }

  of(group: string, peers: Iterable<Peer>): readonly Reported[] {
    const found = new Map<string, Reported & { readonly clientIds: string[] }>();
    for (const peer of peers) {
      const member = peer.heartbeat?.consumerGroups.get(group);
      if (peer.heartbeat === null || member?.isClustering !== true) continue;
      for (const [topic, subscription] of member.subscriptions) {
        const filter = isPlaceholder(member, subscription)
          ? this.#pulledWith.get(peer)?.get(`${group} ${topic}`)
          : subscription.filter;
        if (filter === undefined || topic === retryTopicOf(group)) continue;
        const key = `${topic} ${filterText(filter)}`;
        const reported = found.get(key) ?? { topic, filter, clientIds: [] };
        found.set(key, reported);
        reported.clientIds.push(peer.heartbeat.clientId);
      }
    }
    return [...found.values()];
  }
}

/** Java's DefaultMQPullConsumer registers its topics with `*` and version 0, and names a filter in each pull. */
function isPlaceholder({ said }: ConsumerGroup, { filter, version }: Subscription): boolean {
  return said['consumeType'] === 'CONSUME_ACTIVELY' && version === 0 && !isFiltered(filter);
}
