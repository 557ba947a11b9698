/**
 * A site failover can lose the start of a consumer group in a queue. Its member pulls on, past messages that it may not
 * have finished, and that pull must not be taken as the group's start. A member that really starts has asked for its
 * offset first, or has sought one.
 *
 * Invariant: whatever the leader forgets sends a member back, and lets none skip.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import { type LocalOffset, QueueOffset } from '../../../../base/units.ts';
import type { OffsetPutRequest, PullRequest } from '../../../common/broker-api.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import type { GroupContext } from '../../core/context.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { isFromMember, type MemberQueue, nameOf } from './member-fence.ts';
import { writePosition } from './position-commands.ts';
import { hasOffset } from './pull-scan.ts';

type Arrival = MemberQueue &
  Pick<PullRequest, 'isSeeking'> &
  Pick<OffsetPutRequest, 'isFromMember'> & { readonly kind?: string };

export class LostStarts {
  readonly #context: GroupContext;
  /** By consumer group and queue: the incarnation in which this node has told a member that there is no offset. */
  readonly #told = new LruCache<string, number>(PULL_LIMITS.rememberedMax);

  constructor(context: GroupContext) {
    this.#context = context;
  }

  noteNoOffset(queue: GroupQueue): void {
    const { incarnation } = this.#context.state.forks;
    if (incarnation > 0) this.#told.set(keyOf(queue), incarnation);
  }

  /** If the member has begun before the failover, a reset to the oldest message is pending afterwards. */
  async rewind(queue: Arrival, at: LocalOffset): Promise<void> {
    if (!this.#isLost(queue, at)) return;
    const { metadata, state } = this.#context;
    const { group, queueId, topic } = queue;
    await metadata.groupForReceive(group);
    await writePosition(this.#context, queue, {
      kind: 'rewind',
      queueIds: [queueId],
      ifNew: state.queueRange(topic, queueId).min,
      isStillWanted: () => this.#isLost(queue, at) && state.group(group) !== null,
    });
  }

  #isLost(queue: Arrival, at: LocalOffset): boolean {
    const { state } = this.#context;
    const { incarnation, log } = state.forks;
    if (at === 0 || queue.isSeeking || nameOf(queue) === undefined) return false;
    if (queue.kind === 'offsetPut' && !isFromMember(queue)) return false;
    if (hasOffset(state, queue) || state.pulling.reset(queue) !== null) return false;
    // A lost offset maps to the first message after the failover. A member that is past such a message got its offset
    // from this log.
    const passed = state.queueUnit(queue.topic, queue.queueId, QueueOffset(at - 1));
    const isOld = passed !== null && log.incarnationAt(passed.physicalOffset) < incarnation;
    return isOld && this.#told.get(keyOf(queue)) !== incarnation;
  }
}

function keyOf({ group, queueId, topic }: GroupQueue): string {
  return `${queueId} ${group} ${topic}`;
}
