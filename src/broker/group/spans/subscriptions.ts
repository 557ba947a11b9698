/**
 * A broker group counts lag, and spares messages from retention by size, only for the consumer groups that it knows to
 * consume a topic. So one that takes a topic over learns them first, also those whose consumers are stopped.
 */
import { ORDER_GATE as LIMITS } from '../../common/limits.ts';
import type { GroupContext } from '../context.ts';
import { groupsConsuming } from '../metadata/group-topics.ts';

/** Repeating it writes nothing. @throws BrokerError */
export async function shareSubscriptions(
  { brokerGroups, state }: Pick<GroupContext, 'brokerGroups' | 'state'>,
  topic: string,
  to: string,
): Promise<void> {
  const groups = groupsConsuming(state, topic);
  for (let at = 0; at < groups.length; at += LIMITS.subscriptionsAtOnce) {
    const asked = groups.slice(at, at + LIMITS.subscriptionsAtOnce).map((group) => {
      return brokerGroups().ask(to, { kind: 'subscribe', group, topics: [topic] }, LIMITS.callMs);
    });
    await Promise.all(asked);
  }
}
