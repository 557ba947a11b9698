/**
 * A pull consumer may have passed a message because it had sent it back, and a fail-over may have lost that copy. So it
 * returns to its saved offset. Broadcasting members send nothing back.
 */
import { subscribedTopics } from '../../tables/consumers/subscriber-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { pulledQueues } from '../consumers/pulled-queues.ts';
import { queueResets } from '../consumers/queue-resets.ts';

/** A reset that is pending stays as it is. */
export function rewindPulls(
  tables: Tables,
  topicNumber: number,
  topic: string,
  isChosen: (queueId: number) => boolean,
): void {
  const resets = tables.of(queueResets);
  for (const { group, queueId } of [...tables.of(pulledQueues).rows({ topicNumber })]) {
    const key = { topicNumber, group, queueId };
    if (!isChosen(queueId) || resets.get(key) !== null) continue;
    if (tables.of(subscribedTopics).get({ group, topic })?.isBroadcasting === true) continue;
    const { min } = tables.queues.range(topicNumber, queueId);
    resets.put({ ...key, queueOffset: tables.consumerOffsets.progress(key, min).consumerOffset });
  }
}
