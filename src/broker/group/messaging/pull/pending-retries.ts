/** A message that a pull consumer has sent back is behind its offset, but not finished. */
import { CorruptionError } from '../../../../base/errors.ts';
import { type PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { retryTopicOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { readMessageAt } from '../../core/messages/message-reader.ts';
import { isSkippedRetry } from './pull-scan.ts';
import { consumedTopicOf } from './retry-copy.ts';
import { UNREAD_RETRIES as LIMITS } from './retry-limits.ts';

/**
 * The retries of the topic that the consumer group has yet to finish in this broker group, as of the call. One retry
 * topic serves all its topics, so the copies are read. All copies beyond the read limit count as pending.
 */
export async function pendingRetryCount(
  { replica: { log, state } }: Pick<GroupContext, 'replica'>,
  group: string,
  topic: string,
): Promise<number> {
  const retryTopic = retryTopicOf(group);
  const queueCount = state.topic(retryTopic)?.queueCount ?? 0;
  if (queueCount === 0) return 0;
  const { delivery } = HOLD_KIND;
  const held = state.holds.due(retryTopic, delivery, Number.MAX_SAFE_INTEGER, LIMITS.countedMax);
  const places: PhysicalOffset[] = held.map(({ physicalOffset }) => physicalOffset);
  let count = state.holds.count(retryTopic, delivery) - held.length;
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const { min, next } = state.queueRange(retryTopic, queueId);
    let at = Math.max(min, state.inFlightOf(group, retryTopic, queueId).nextOffset);
    for (
      ;
      at < next && places.length < LIMITS.countedMax;
      at = state.messageFrom(retryTopic, queueId, at + 1)
    ) {
      const place = { topic: retryTopic, queueId, queueOffset: QueueOffset(at) };
      const unit = state.queueUnit(retryTopic, queueId, place.queueOffset);
      if (unit !== null && !isSkippedRetry(state, group, place))
        places.push(state.copyOf(unit.physicalOffset) ?? unit.physicalOffset);
    }
    count += state.messageCount(retryTopic, queueId, at);
  }
  for (const place of places) {
    try {
      const copy = await readMessageAt(log, place);
      if (copy !== null && consumedTopicOf(group, copy) === topic) count++;
    } catch (error) {
      // The scrubber repairs the copy. Until then it may be a retry of this topic.
      if (!(error instanceof CorruptionError)) throw error;
      count++;
    }
  }
  return count;
}
