/**
 * Queues of deleted topics that a group pulled. Its members still have their offsets in memory, and would use them in a new
 * topic of the same name. A row acts there as a reset to the offset of the group (queue-resets.ts), and ends as one does.
 */

import { subscribedTopics } from '../../tables/consumers/subscriber-table.ts';
import { defineTable, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { pulledQueues } from './pulled-queues.ts';

export const FORMER_QUEUES_LEVEL = 3;

/** LOG. Rows of one group: most deleted topics never come back. Those of the oldest topics go first. */
const PER_GROUP_MAX = 4_096;

export const formerQueues = defineTable({
  letter: 'f',
  name: 'former queues',
  since: FORMER_QUEUES_LEVEL,
  topicAt: null,
  keyColumns: { group: textColumn, topic: textColumn, queueId: u32Column },
  valueColumns: { formerTopicNumber: u32Column },
});

/** The topic is about to be deleted. */
export function keepFormerQueues(tables: Tables, { config: { topic }, number }: Topic): void {
  const former = tables.of(formerQueues);
  const pulled = [...tables.of(pulledQueues).rows({ topicNumber: number })].filter(
    ({ group, queueId }) =>
      tables.queues.range(number, queueId).next > 0 &&
      tables.groups.get(group) !== null &&
      // One row cannot speak for members that each have their own offset.
      tables.of(subscribedTopics).get({ group, topic })?.isBroadcasting !== true,
  );
  for (const { group, queueId } of pulled) {
    former.put({ group, topic, queueId, formerTopicNumber: number });
  }
  for (const group of new Set(pulled.map((row) => row.group))) {
    const rows = [...former.rows({ group })];
    rows.sort((a, b) => b.formerTopicNumber - a.formerTopicNumber);
    for (const row of rows.slice(PER_GROUP_MAX)) former.delete(row);
  }
}
