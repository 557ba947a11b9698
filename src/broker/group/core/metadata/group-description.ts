/** Describes a consumer group and its progress from derived state. */
import type { DerivedState, GroupConfig } from '../../../../store/state/derived-state.ts';
import { replays } from '../../../../store/state/features/dead-letters/replay-table.ts';
import { exclusiveGroups } from '../../../../store/state/features/lite/lite-choices.ts';
import type { GroupDescription } from '../../../common/broker-api.ts';
import { DEAD_LETTERS } from '../../../common/limits/consume.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { isGivenBack } from '../../../common/receipt-handle.ts';

/** Leaves out the queues. */
export function describeGroup(state: DerivedState, config: GroupConfig): GroupDescription {
  const deadLetterTopic = deadLetterTopicOf(config);
  const deadLetters = countDeadLetters(state, deadLetterTopic);
  const isExclusive = state.rows(exclusiveGroups).get(config) !== null;
  const choice = isExclusive ? { isExclusive } : {};
  return { ...config, ...choice, deadLetterTopic, deadLetters, queues: [] };
}

/** Dead letters are in the first queue of their topic. @returns null if there are none */
function countDeadLetters(state: DerivedState, topic: string): GroupDescription['deadLetters'] {
  const queueId = 0;
  const { min, next } = state.queueRange(topic, queueId);
  if (min === next) return null;
  const lastAtMs = state.queueUnitBefore(topic, queueId, next)?.storeTimestampMs ?? 0;
  const topicNumber = state.topicNumber(topic);
  let replayedCount = 0;
  for (const { queueOffset } of state.rows(replays).rows({ topicNumber, queueId })) {
    if (queueOffset >= min) replayedCount++;
    if (replayedCount === DEAD_LETTERS.countedReplaysMax) break;
  }
  return { messageCount: state.messageCount(topic, queueId), replayedCount, lastAtMs };
}

/** The lag counts the messages that are undelivered or unacknowledged. */
export function describeQueues(
  state: DerivedState,
  { group }: GroupConfig,
  topic: string,
): GroupDescription['queues'] {
  const queueCount = state.topic(topic)?.queueCount ?? 0;
  return Array.from({ length: queueCount }, (_, queueId) => {
    const progress = state.progress(group, topic, queueId);
    const { consumerOffset, nextOffset, inFlight, waitingCount } = progress;
    const suspects = inFlight.filter((each) => each.isSuspect && !isGivenBack(each.deliveryId));
    return {
      topic,
      queueId,
      consumerOffset,
      nextOffset,
      inFlightCount: inFlight.length,
      ...(suspects.length > 0 && { suspectCount: suspects.length }),
      lag: state.messageCount(topic, queueId, nextOffset) + inFlight.length + waitingCount,
    };
  });
}
