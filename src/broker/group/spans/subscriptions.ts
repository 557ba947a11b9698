/**
 * A broker group counts lag, and spares messages from retention by size, only for the consumer groups that it knows to
 * consume a topic. So one that takes a topic over learns them first, also those whose consumers are stopped.
 */
import { ORDER_GATE as LIMITS } from '../../common/limits.ts';
import type { GroupContext } from '../context.ts';
import { runInBackground } from '../leader/background.ts';
import { groupsConsuming } from '../metadata/group-topics.ts';

/** Repeating it writes nothing. @throws BrokerError */
export async function shareSubscriptions(
  { brokerGroups, state }: Pick<GroupContext, 'brokerGroups' | 'state'>,
  topic: string,
  to: string,
  queueIds: readonly number[],
): Promise<void> {
  const groups = groupsConsuming(state, topic);
  for (let at = 0; at < groups.length; at += LIMITS.subscriptionsAtOnce) {
    const asked = groups.slice(at, at + LIMITS.subscriptionsAtOnce).map((group) => {
      const pulled = state.pulling.queues(group, topic);
      const pulledQueueIds = queueIds.filter((queueId) => pulled.has(queueId));
      return brokerGroups().ask(
        to,
        { kind: 'subscribe', group, topics: [topic], pulledQueueIds },
        LIMITS.callMs,
      );
    });
    await Promise.all(asked);
  }
}

/** For a consumer group's first poll of a fixed topic. A broker group that misses this learns it when a poll reaches it. */
export function subscribeAtHolders(
  { brokerGroups, groupId, state }: Pick<GroupContext, 'brokerGroups' | 'groupId' | 'state'>,
  group: string,
  topic: string,
): void {
  const holders = new Set(state.layout(topic)?.placement.spans.map((span) => span.brokerGroup));
  if (holders.size === 0) return;
  const request = { kind: 'subscribe', group, topics: [topic] } as const;
  for (const holder of brokerGroups().groups) {
    if (holder === groupId || !holders.has(holder)) continue;
    runInBackground(async () => void (await brokerGroups().ask(holder, request, LIMITS.callMs)));
  }
}
