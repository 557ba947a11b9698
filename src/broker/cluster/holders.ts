/** Which broker groups have messages of a topic. Its placement saves asking the many that have only its name. */
import { isFixed, type QueueLayout, type TopicLayout } from '../../protocol/topic-layout.ts';
import type { TopicDescription, TopicRoute } from '../common/broker-api.ts';
import type { OtherGroups } from './other-groups.ts';

export interface HolderOptions {
  readonly groupId: string;
  readonly layout: (topic: string) => TopicLayout | null;
  readonly others: Pick<OtherGroups, 'names' | 'routes'>;
}

/** The broker groups with a span of these queues, as far as this node knows. Retired ones are left out. */
export function holdersOf(
  { groupId, others }: HolderOptions,
  queues: readonly QueueLayout[],
): readonly string[] {
  const named = new Set<string>();
  for (const { own, spans } of queues) {
    for (const { brokerGroup } of spans) named.add(brokerGroup);
    const last = own.at(-1);
    if (last !== undefined) named.add(groupId).add(last.to);
    if (last !== undefined && last.epoch > (spans.at(-1)?.epoch ?? 0)) named.add(last.from);
  }
  return [groupId, ...others.names].filter((each) => named.has(each));
}

export function ownersOf(groupId: string, queues: readonly QueueLayout[]): ReadonlySet<string> {
  return new Set(queues.map(({ open, owner }) => (open === null ? owner : groupId)));
}

/**
 * One route for each other broker group. A group that has never stored the topic, and takes none of its messages, appears
 * to lack it.
 */
export async function routesElsewhere(
  options: HolderOptions,
  topic: string,
): Promise<readonly TopicRoute[]> {
  const layout = options.layout(topic);
  const among = isFixed(layout) ? holdersOf(options, layout.queues) : undefined;
  const closed = layout?.placement.closed ?? [];
  const owners = ownersOf(options.groupId, layout?.queues ?? []);
  const routes = await options.others.routes(topic, { closed, ...(among && { among }) });
  return routes.map((route) => {
    const isUnused = route.topic?.isUnused === true && !owners.has(route.group);
    return isUnused ? { ...route, topic: null } : route;
  });
}

/** The broker groups that a poll should ask now, this node's first. */
export async function pollableGroups(
  options: HolderOptions,
  topic: string,
  here: TopicDescription | null,
): Promise<readonly string[]> {
  const { groupId } = options;
  const own = { group: groupId, topic: here, hasLeader: true };
  const routes = [own, ...(await routesElsewhere(options, topic))];
  const owners = ownersOf(groupId, options.layout(topic)?.queues ?? []);
  return routes
    .filter(({ group, hasLeader, topic: there }) => {
      return hasLeader && there !== null && (owners.has(group) || !isDrained(there));
    })
    .map(({ group }) => group);
}

function isDrained({ isClosed, queues }: TopicDescription): boolean {
  return isClosed === true && queues.every(({ minOffset, nextOffset }) => minOffset === nextOffset);
}
