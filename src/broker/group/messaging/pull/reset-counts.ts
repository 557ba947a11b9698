/** Counts what a reset skips and what it brings back, in each queue of this broker group. */

import { PhysicalOffset } from '../../../../base/units.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { discardedCount, NO_DISCARDS } from '../../../../protocol/requests/discards.ts';
import type { ResetCounts } from '../../../../protocol/requests/resets.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { heldBefore } from '../../../../store/state/features/dead-letters/letter-holds.ts';
import { holdsByTime } from '../../../../store/state/tables/holds/hold-forms.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import type { QueueReset } from '../../../common/broker-api.ts';
import { RESET } from '../../../common/limits/pull.ts';
import { retryTopicOf } from '../../../common/names.ts';
import { Slices } from '../../../common/slices.ts';
import { unfinishedBefore } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { readMessageAt } from '../../core/messages/message-reader.ts';
import { isSkippedRetry } from './pull-scan.ts';
import { consumedTopicOf, descentOf, originalOf } from './retry-copy.ts';
import type { Skip } from './skipped-retries.ts';

type Plan = Skip & { readonly resets: readonly QueueReset[] };

/** Leaves out the retries. The result is in the order of the plan's queues. */
export function countQueues(state: DerivedState, plan: Plan): ResetCounts[] {
  const { ends, group, topic } = plan;
  return plan.resets.map(({ queueId, from, to }) => {
    const before = (end: typeof to) => unfinishedBefore(state, { group, topic, queueId }, end);
    if (ends.has(queueId)) {
      const [counts, key] = [before(to), { group, topicNumber: state.topicNumber(topic), queueId }];
      const inFlightCount = counts.inFlightCount - heldBefore(state.tables, key, to).length;
      return { ...counts, inFlightCount, againCount: 0 };
    }
    const openCount = discardedCount(before(from)) - discardedCount(before(to));
    return { ...NO_DISCARDS, againCount: state.messageCount(topic, queueId, to, from) - openCount };
  });
}

/**
 * Counts as of the call. One retry topic serves all topics of its consumer group, so every pending copy is read. A copy
 * without an original in this log counts for the first queue.
 */
export async function countReset(
  context: GroupContext,
  plan: Plan,
  signal: AbortSignal,
): Promise<readonly ResetCounts[]> {
  const { clock, replica, state } = context;
  const { allUntilMs, ends, group, resets, topic } = plan;
  const counts = countQueues(state, plan).map((each) => ({ ...each }));
  const retryTopic = retryTopicOf(group);
  if (ends.size === 0 || state.topic(retryTopic) === null) return counts;
  const { nextOffset: firstUnsaved } = state.inFlightOf(group, retryTopic, 0);
  const unsavedFrom = state.queueUnitFrom(retryTopic, 0, firstUnsaved)?.physicalOffset ?? Infinity;
  const indexOf = new Map(resets.map(({ queueId }, at) => [queueId, at]));
  const isRepeat = (copy: StoredMessage, original: StoredMessage | null, from: number) => {
    const source = descentOf(copy)?.source ?? 0;
    const isOfRetry = source !== original?.physicalOffset && source >= unsavedFrom;
    return isOfRetry || (original !== null && original.queueOffset >= from);
  };
  const slices = new Slices(clock, signal);
  for (const place of pendingCopies(state, group)) {
    if (slices.isOver) await slices.pause();
    const copy = place === null ? null : await readMessageAt(replica.log, place);
    if (copy === null || consumedTopicOf(group, copy) !== topic) continue;
    const original = await originalOf(context, topic, copy);
    const isSkipped =
      original === null
        ? allUntilMs !== null && copy.storeTimestampMs <= allUntilMs
        : original.queueOffset < (ends.get(original.queueId) ?? 0);
    if (!isSkipped) continue;
    const at = indexOf.get(original?.queueId ?? 0) ?? 0;
    const own = counts[at]!; // a queue with an end is in the plan
    own.retriedCount++;
    if (isRepeat(copy, original, resets[at]!.from)) own.repeatCount++;
  }
  return counts;
}

/** The places of the held and queued copies; null for one that is skipped already. It keeps no cursor open. */
function* pendingCopies(state: DerivedState, group: string): Generator<PhysicalOffset | null> {
  const topic = retryTopicOf(group);
  // Take the queue ranges first, so that a held copy that becomes due meanwhile is not counted twice.
  const queues = Array.from({ length: state.topic(topic)?.queueCount ?? 0 }, (_, queueId) => {
    const { nextOffset } = state.inFlightOf(group, topic, queueId);
    return { queueId, nextOffset, end: state.queueRange(topic, queueId).next };
  });
  const held = { topicNumber: state.topicNumber(topic), holdKind: HOLD_KIND.delivery };
  let from = { ...held, dueMs: 0, holdId: PhysicalOffset(0) };
  for (let isMore = true; isMore;) {
    const places: (PhysicalOffset | null)[] = [];
    for (const { dueMs, holdId } of state.rows(holdsByTime).rows(held, from)) {
      from = { ...held, dueMs, holdId: PhysicalOffset(holdId + 1) };
      const place = state.holds.get(topic, holdId)?.physicalOffset ?? null;
      if (places.push(place) === RESET.batchCountMax) break;
    }
    isMore = places.length === RESET.batchCountMax;
    yield* places;
  }
  for (const { end, nextOffset, queueId } of queues) {
    const firstFrom = (at: number) => state.messageFrom(topic, queueId, at);
    for (let at = firstFrom(nextOffset); at < end; at = firstFrom(at + 1)) {
      const isGone = isSkippedRetry(state, group, { topic, queueId, queueOffset: at });
      const unit = isGone ? null : state.queueUnit(topic, queueId, at);
      yield unit && (state.copyOf(unit.physicalOffset) ?? unit.physicalOffset);
    }
  }
}
