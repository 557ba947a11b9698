/** Counts what a consumer group would lose, and refuses a change that loses more than its confirmed plan (ADR-36). */

import { QueueOffset } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  type Discard,
  type DiscardCounts,
  discardedCount,
  NO_DISCARDS,
  sumOfDiscards,
  type TotalDiscard,
  totalDiscards,
} from '../../../../protocol/requests/discards.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import type { Proposer } from '../leader/proposer.ts';
import type { GroupQueue } from '../messages/queues.ts';

/**
 * After this many recounts the last count is used. Otherwise constant rewinds in other topics could block a change for
 * ever.
 */
const COUNT_ATTEMPTS_MAX = 3;

interface Source {
  readonly groupId: string;
  readonly state: DerivedState;
}

/** Counts the consumer group's unfinished messages before the offset, with the same function as the account. */
export function unfinishedBefore(
  state: DerivedState,
  { group, topic, queueId }: GroupQueue,
  end: QueueOffset,
): DiscardCounts {
  const key = { group, topicNumber: state.topicNumber(topic), queueId };
  const { min } = state.queueRange(topic, queueId);
  const countBefore = (at: number) =>
    state.tables.consumerOffsets.unfinished(key, min, QueueOffset(at)).count;
  const { deliveries, nextOffset } = state.inFlightOf(group, topic, queueId);
  const passedCount = countBefore(Math.min(end, nextOffset));
  const inFlightCount = deliveries.between(min, end).length;
  const waitingCount = end > nextOffset ? countBefore(end) - passedCount : 0;
  return { ...NO_DISCARDS, waitingCount, inFlightCount, blockedCount: passedCount - inFlightCount };
}

/** @param ends by queue id */
export function discardOf(
  { groupId: brokerGroup, state }: Source,
  { group, topic }: Pick<GroupQueue, 'group' | 'topic'>,
  ends: readonly QueueOffset[],
): Discard {
  const counts = ends.map((end, queueId) =>
    unfinishedBefore(state, { group, topic, queueId }, end),
  );
  return { brokerGroup, topic, group, ...sumOfDiscards(counts) };
}

/**
 * What a consumer group loses when it leaves a topic. Messages stored after the plan do not count: the topic stays in
 * use, so they are no reason to refuse.
 */
export function discardOfLeaving(
  source: Source,
  place: Pick<GroupQueue, 'group' | 'topic'>,
  confirmed: readonly Discard[] = [],
): Discard {
  const [{ groupId, state }, { topic }] = [source, place];
  const planned = confirmed.find((each) => each.brokerGroup === groupId && each.topic === topic);
  const beforeOffset = planned?.beforeOffset ?? pastLastMessage(state, topic);
  const ends = endsOf(state, topic, ({ physicalOffset }) => physicalOffset >= beforeOffset);
  return { ...discardOf(source, place, ends), beforeOffset };
}

function pastLastMessage(state: DerivedState, topic: string): number {
  return endsOf(state, topic, () => false).reduce((past: number, end, queueId) => {
    const last = state.queueUnitBefore(topic, queueId, end);
    return Math.max(past, last === null ? 0 : last.physicalOffset + 1);
  }, 0);
}

/** For each queue of the topic, its first message that is kept. */
export function endsOf(
  state: DerivedState,
  topic: string,
  isKept: (unit: QueueUnit) => boolean,
): readonly QueueOffset[] {
  return Array.from({ length: state.topic(topic)?.queueCount ?? 0 }, (_, queueId) =>
    state.firstMessage(topic, queueId, isKept),
  );
}

/**
 * Counts with every reset and replay that precedes the change in the log, also those that are not applied yet. The caller
 * must compare and propose in the turn in which this resolves.
 */
export async function countAtChange<T>(
  { rewinds, totals }: Proposer,
  count: () => Promise<T> | T,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    const { rewindCount } = totals;
    // The proposals' own callers handle their failures.
    await Promise.allSettled(rewinds);
    const counted = await count();
    if (totals.rewindCount === rewindCount || attempt === COUNT_ATTEMPTS_MAX) return counted;
  }
}

/**
 * A running consumer moves messages from one state to another, and a queue may move to another broker group. So only the
 * number of different messages is compared, for each topic and consumer group.
 * @throws BrokerError forbidden
 */
export function requireConfirmed(
  now: readonly TotalDiscard[],
  confirmed: readonly TotalDiscard[],
  reason: 'discardsMore' | 'topicHasMore' = 'discardsMore',
): void {
  const keyOf = ({ group, topic }: TotalDiscard) => `${topic} ${group}`;
  const differentCount = (counts: DiscardCounts) => discardedCount(counts) - counts.repeatCount;
  const allowed = new Map(
    totalDiscards(confirmed).map((each) => [keyOf(each), differentCount(each)]),
  );
  for (const each of totalDiscards(now)) {
    const [count, confirmedCount] = [differentCount(each), allowed.get(keyOf(each)) ?? 0];
    if (count <= confirmedCount) continue;
    const { group, topic } = each;
    throw group === '' || reason === 'topicHasMore'
      ? brokerError('topicHasMore', { topic, count, confirmedCount })
      : brokerError('discardsMore', { group, topic, count, confirmedCount });
  }
}
