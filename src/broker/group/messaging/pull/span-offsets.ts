/**
 * One broker group's part of a consumer offset in a fixed queue. Every group of the chain gets the cluster offset, and
 * keeps the nearest local one: the end of an earlier span, or the start of a later one. So lag and retention are true in each.
 */

import { QueueOffset } from '../../../../base/units.ts';
import type { QueueLayout } from '../../../../protocol/topic-layout.ts';
import { spanReleaseOf } from '../../../../store/state/features/placement/span-releases.ts';
import type { AnswerTo, OffsetPutRequest } from '../../../common/broker-api.ts';
import { checkGroupName } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { spanReleaseKey } from '../../core/leader/message-locks.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import type { ForeignCopies } from './foreign-copies.ts';
import { whileInEpoch } from './member-fence.ts';
import { writePosition } from './position-commands.ts';
import type { PullPlaces } from './pull-places.ts';
import { hasOffset, resetOf } from './pull-scan.ts';
import type { QueueOwnership } from './queue-ownership.ts';

interface Services {
  readonly foreignCopies: ForeignCopies;
  readonly places: PullPlaces;
  readonly ownership: QueueOwnership;
}

export async function putAtSpans(
  context: GroupContext,
  { foreignCopies, places, ownership }: Services,
  { own }: QueueLayout,
  request: OffsetPutRequest,
): Promise<AnswerTo<OffsetPutRequest>> {
  const { metadata, state, subscribers } = context;
  const { group, topic, queueId, queueOffset: at } = request;
  const to = own.at(-1)?.to ?? '';
  const kept = { kind: 'offsetKept', ...(to !== '' && { nextBrokerGroup: to }) } as const;
  if (own.length === 0) return kept;
  checkGroupName(group);
  const { min, next } = state.queueRange(topic, queueId);
  const shown = state.shownQueue(topic, queueId);
  const claimed = QueueOffset(Math.max(min, shown.local(at)));
  const queueOffset = QueueOffset(Math.min(claimed, next));
  const before = own.findLast(({ first }) => first <= at);
  const isInside = before !== undefined && shown.localIn(before, at) < before.localEnd;
  // Check the uncapped offset: in an empty queue, only that shows that it comes from a deleted topic or a lost log.
  await places.formerOwners.check(request, claimed, before?.epoch);
  await places.fence.noteSave(request);
  const verdict = places.fence.judgeSave(request, queueOffset);
  if (verdict.kind === 'ignore') {
    const { by, isAhead } = verdict;
    return { ...kept, isOverruled: true, isAhead, ...(by === 'epoch' && { isFenced: true }) };
  }
  const hadReset = state.pulling.reset(request) !== null;
  const step = { queueId, at: queueOffset, isStillWanted: whileInEpoch(state, request) };
  await metadata.groupForReceive(group);
  if (own.some(({ first }) => at < first)) {
    // Take the lock, because a running inquiry may already have heard that the earlier span is finished.
    const withdraw = () => withdrawRelease(context, own, request);
    await context.locks.withLock(spanReleaseKey(group, topic), withdraw);
  }
  if (!isInside) {
    await subscribers.share(group, topic);
    // No pull will come to this offset, so the save ends the reset. The member still has to enter by a pull.
    if (hadReset) {
      const isStillWanted = () => step.isStillWanted() && resetOf(state, request) === queueOffset;
      await writePosition(context, request, { kind: 'enter', queueId, isStillWanted });
    }
    // Pop consumers may be ahead in a span that no pull has reached.
    if (before === undefined && !state.pulling.isPulled(request)) {
      await expectMembers(context, ownership, request);
      return kept;
    }
    ownership.note(request);
    // The member has never pulled here, so it has not consumed what pop consumers have left.
    const { movedTo } = await ownership.begin(request, { kind: 'start', ...step });
    if (movedTo !== undefined) return kept;
  } else if (queueOffset === min) {
    // A member that was sent here from before the span asks for this offset next, and a plain save would write nothing.
    await expectMembers(context, ownership, request);
  }
  // A save before a later span takes the group back to an earlier one.
  const isLeftOut = () => isInside && foreignCopies.arePassedFrom(request, queueOffset);
  await writePosition(context, request, { kind: 'save', ...step, isLeftOut });
  await subscribers.savesOffset(request);
  return kept;
}

/** The consumer group goes back into an earlier span, so the order gate must ask its owner again. */
async function withdrawRelease(
  { proposer, state }: GroupContext,
  own: QueueLayout['own'],
  { group, topic, queueId, queueOffset }: OffsetPutRequest,
): Promise<void> {
  const release = spanReleaseOf(state.tables, group, topic, queueId);
  if (!own.some(({ epoch, first }) => epoch <= release.releasedEpoch && queueOffset < first))
    return;
  const { resetId, resetEpoch, resetTo } = release;
  const queues = [{ queueId, resetId, resetEpoch, resetTo }];
  await proposer.proposeCommand(proposer.requireTerm(), {
    kind: 'spanReset',
    group,
    topic,
    queues,
  });
}

/**
 * Gives a consumer group that pulls an earlier span an offset here. Once that span has expired or its broker group has
 * retired, members that were stopped would otherwise find no offset, and skip to the end.
 */
export async function expectMembers(
  { state }: GroupContext,
  ownership: QueueOwnership,
  queue: GroupQueue,
): Promise<void> {
  const { group, topic, queueId } = queue;
  const isKnown = state.group(group) !== null && state.layout(topic)?.queues[queueId] !== undefined;
  if (!isKnown || hasOffset(state, queue)) return;
  const at = state.queueRange(topic, queueId).min;
  const isStillWanted = () => !hasOffset(state, queue);
  await ownership.begin(queue, { kind: 'start', queueId, at, isStillWanted });
}
