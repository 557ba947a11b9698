/** Lag and members of consumer groups, added up over the broker groups of a cluster. */

import type { GroupActivity, GroupMember, QueueHead } from '../protocol/requests/activity.ts';
import { chosenGroups } from './admin-client.ts';
import { type Located, partsOf } from './every-group.ts';
import type { MqClient } from './mq-client.ts';
import type { CallOptions } from './routing-client.ts';

export interface Member extends GroupMember {
  readonly queues: readonly Located<GroupMember['queues'][number]>[];
}

export interface GroupDetails {
  readonly members: readonly Member[];
  /** The heads of the queues, oldest first. */
  readonly heads: readonly Located<QueueHead>[];
  readonly silentNodes: readonly string[];
}

export interface SubscriptionConflict {
  readonly topic: string;
  /** A `filter` of null: these members do not subscribe to the topic. */
  readonly filters: readonly {
    readonly filter: string | null;
    readonly clientIds: readonly string[];
  }[];
}

export async function groupActivities(
  client: MqClient,
  options: CallOptions,
): Promise<ReadonlyMap<string, GroupActivity>> {
  const request = { kind: 'activity', withTopics: false } as const;
  const parts = await fromEveryGroup(client, options, (brokerGroup) =>
    client.askGroup(brokerGroup, request, options),
  );
  return joinActivities(parts.flatMap(({ groups: consumerGroups }) => consumerGroups));
}

async function fromEveryGroup<Part>(
  client: MqClient,
  { brokerGroup, onSilentGroup }: CallOptions,
  ask: (brokerGroup: string, isOnly: boolean) => Promise<Part>,
): Promise<readonly Part[]> {
  const names = (await chosenGroups(client.directory, brokerGroup)).map(({ group }) => group);
  if (names.length < 2)
    return Promise.all(names.map((name) => ask(name, brokerGroup === undefined)));
  return partsOf(names, (name) => ask(name, false), onSilentGroup);
}

export function joinActivities(
  parts: readonly GroupActivity[],
): ReadonlyMap<string, GroupActivity> {
  const joined = new Map<string, GroupActivity>();
  for (const part of parts) {
    const known = joined.get(part.group);
    joined.set(part.group, known === undefined ? part : sumOf(known, part));
  }
  return joined;
}

function sumOf(a: GroupActivity, b: GroupActivity): GroupActivity {
  return {
    group: a.group,
    // A client connects to every broker group that has its topics.
    memberCount: Math.max(a.memberCount, b.memberCount),
    lag: a.lag + b.lag,
    lagMs: Math.max(a.lagMs, b.lagMs),
    inFlightCount: a.inFlightCount + b.inFlightCount,
    deliveredCount: a.deliveredCount + b.deliveredCount,
    ...((a.isFiltered || b.isFiltered) && { isFiltered: true }),
    ...((a.isPaused || b.isPaused) && { isPaused: true }),
  };
}

export async function groupDetails(
  client: MqClient,
  consumerGroup: string,
  options: CallOptions,
): Promise<GroupDetails> {
  const request = { kind: 'groupDetails', group: consumerGroup } as const;
  const parts = await fromEveryGroup<GroupDetails>(client, options, async (brokerGroup, isOnly) => {
    const part = await client.askGroup(brokerGroup, request, options);
    if (isOnly) return part;
    const locate = <T>(queue: T): Located<T> => ({ ...queue, brokerGroup });
    const members = part.members.map((each) => ({ ...each, queues: each.queues.map(locate) }));
    return { ...part, members, heads: part.heads.map(locate) };
  });
  const members = new Map<string, Member>();
  for (const member of parts.flatMap((part) => part.members)) {
    const known = members.get(member.clientId);
    members.set(member.clientId, known === undefined ? member : joinMember(known, member));
  }
  return {
    members: [...members.values()],
    heads: parts.flatMap(({ heads }) => heads).sort((a, b) => b.ageMs - a.ageMs),
    silentNodes: parts.flatMap(({ silentNodes }) => silentNodes),
  };
}

function joinMember(a: Member, b: Member): Member {
  const byTopic = new Map(
    [...a.subscriptions, ...b.subscriptions].map((each) => [each.topic, each]),
  );
  return {
    ...(a.protocol === 'unknown' ? b : a),
    ...(b.sharedBy && { sharedBy: b.sharedBy }),
    subscriptions: [...byTopic.values()],
    queues: [...a.queues, ...b.queues],
    isConnected: a.isConnected || b.isConnected,
    inFlightCount: a.inFlightCount + b.inFlightCount,
  };
}

/** Classic clients subscribe to the retry topic of their group by themselves. */
export function isRetryTopic(topic: string): boolean {
  return topic.startsWith('%RETRY%');
}

/**
 * Members with different filters wait for each other. A classic member that lacks a topic of another classic
 * member is assigned some of its queues and never reads them.
 */
export function subscriptionConflicts(members: readonly Member[]): readonly SubscriptionConflict[] {
  const sharing = members
    .filter(({ isConnected, isBroadcasting }) => isConnected && !isBroadcasting)
    .map(({ clientId, protocol, subscriptions }) => ({
      clientId,
      isClassic: protocol === 'remoting',
      filters: new Map(subscriptions.map(({ topic, filter }) => [topic, filter])),
    }));
  const topics = new Set(sharing.flatMap(({ filters }) => [...filters.keys()]));
  return [...topics]
    .filter((topic) => !isRetryTopic(topic))
    .flatMap((topic) => {
      const isDivided = sharing.some(({ filters, isClassic }) => isClassic && filters.has(topic));
      const byFilter = new Map<string | null, string[]>();
      for (const { clientId, filters, isClassic } of sharing) {
        const filter = filters.get(topic) ?? null;
        if (filter === null && !(isClassic && isDivided)) continue;
        if (!byFilter.has(filter)) byFilter.set(filter, []);
        byFilter.get(filter)?.push(clientId);
      }
      const filters = [...byFilter].map(([filter, clientIds]) => ({ filter, clientIds }));
      return filters.length > 1 ? [{ topic, filters }] : [];
    });
}
