/**
 * A restore or a site failover can bring back a held message that another owner of the topic has queued since. If this
 * broker group owns the topic again, it forwards the message to itself, because forwarded messages are checked against
 * the once keys.
 */
import { type PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { historyOf, isSuccessor } from '../../../../store/state/features/placement/histories.ts';
import type { GroupContext } from '../../core/context.ts';
import { outboundJobOf } from '../../core/leader/outbound-job.ts';
import type { Appended, AppendJob } from '../../core/leader/queue-appender.ts';
import { periodMsOf } from './period.ts';

interface Release {
  readonly topic: string;
  readonly queueId: number;
  readonly holds: readonly { readonly holdId: PhysicalOffset }[];
}

/** Queues held messages, or passes them to the owner of their queue. */
export function appendReleased(
  context: GroupContext,
  release: Release,
  job: AppendJob,
): Promise<Appended> {
  const { appender, groupId: brokerGroup, state, time } = context;
  const { queueId, topic } = release;
  if (!mayBeQueuedElsewhere(context, release))
    return appender.append(topic, queueId, { ...job, whenMoved: 'passOn' });
  const to = { brokerGroup, queueId, epoch: state.layout(topic)?.queues[queueId]?.epoch ?? 0 };
  const outbound = outboundJobOf(job, topic, to, time.nowMs());
  return appender.append(topic, queueId, {
    term: job.term,
    messages: [],
    ...outbound,
    joined: job.joined,
    whenMoved: 'ignore',
  });
}

function mayBeQueuedElsewhere(
  { fence, replica, state }: GroupContext,
  { holds, queueId, topic }: Release,
): boolean {
  if (periodMsOf(state, topic) === 0 || !isSuccessor(historyOf(replica.status()))) return false;
  const open = state.layout(topic)?.queues[queueId]?.open;
  if (!open?.epoch || fence.ownerElsewhere(topic, queueId) !== null) return false;
  // A hold that is newer than a message of the open span cannot have been queued by another owner.
  const first = Math.max(open.localFirst, state.queueRange(topic, queueId).min);
  const unit = state.queueUnit(topic, queueId, QueueOffset(first));
  return unit === null || holds.some(({ holdId }) => holdId < unit.physicalOffset);
}
