/**
 * Queues of deleted topics that a group pulled. Its members still have their offsets in memory, and would use them in a new
 * topic of the same name. A row acts there as a reset to the offset of the group (queue-resets.ts), and ends as one does.
 */

import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { readers } from '../../tables/consumers/reader-tables.ts';
import { subscribedTopics } from '../../tables/consumers/subscriber-table.ts';
import { defineTable, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { brokerGroups } from '../placement/broker-groups.ts';
import { pulledQueues } from './pulled-queues.ts';
import { TRAIT } from './readers.ts';

/** LOG. Rows kept per group: most deleted topics never come back. The rows of the oldest topics are removed first. */
const PER_GROUP_MAX = 4_096;

export const formerQueues = defineTable({
  prefix: 'f',
  name: 'former queues',
  since: LEVEL_OF.formerQueues,
  topicAt: null,
  keyColumns: { group: textColumn, topic: textColumn, queueId: u32Column },
  valueColumns: { formerTopicNumber: u32Column },
});

/** Called before the topic is deleted. @param groups all groups if absent */
export function keepFormerQueues(tables: Tables, deleted: Topic, groups?: readonly string[]): void {
  const {
    config: { topic },
    number,
  } = deleted;
  const former = tables.of(formerQueues);
  const prefixes = groups?.map((group) => ({ topicNumber: number, group })) ?? [
    { topicNumber: number },
  ];
  const pulledRows = prefixes.flatMap((prefix) => [...tables.of(pulledQueues).rows(prefix)]);
  const pulledHere = pulledRows.filter(
    ({ group, queueId }) =>
      tables.queues.range(number, queueId).next > 0 &&
      tables.groups.get(group) !== null &&
      // One row cannot speak for members that each have their own offset.
      !tables.subscribers.isBroadcasting(group, topic),
  );
  const pulled = [...pulledHere, ...pulledElsewhere(tables, deleted, groups)];
  for (const { group, queueId } of pulled) {
    former.put({ group, topic, queueId, formerTopicNumber: number });
  }
  for (const group of new Set(pulled.map((row) => row.group))) {
    const rows = [...former.rows({ group })];
    rows.sort((a, b) => b.formerTopicNumber - a.formerTopicNumber);
    for (const row of rows.slice(PER_GROUP_MAX)) former.delete(row);
  }
}

/**
 * With several broker groups, the next topic may have a queue here that members have pulled in another broker group. Their
 * consumer groups are known here as subscribers (broker/group/topology/spans/subscription-sync.ts). Groups that have only received
 * here are left out.
 */
function pulledElsewhere(
  tables: Tables,
  { config: { queueCount, topic }, number }: Topic,
  groups: readonly string[] | undefined,
) {
  const [, second] = tables.of(brokerGroups).rows();
  if (second === undefined) return [];
  const mayPull = (group: string): boolean => {
    if (tables.of(subscribedTopics).get({ group, topic })?.isBroadcasting !== false) return false;
    const [pulled] = tables.of(pulledQueues).rows({ topicNumber: number, group });
    if (pulled !== undefined || !tables.consumerOffsets.hasOffsetIn(group, number)) return true;
    const { traits = 0 } = tables.of(readers).get({ group, topic, clientId: '' }) ?? {};
    return tables.admin.featureLevel >= LEVEL_OF.pullFence && (traits & TRAIT.formerPull) !== 0;
  };
  return (groups ?? tables.subscribers.groupsOf(topic))
    .filter(mayPull)
    .toSorted()
    .flatMap((group) => Array.from({ length: queueCount }, (_, queueId) => ({ group, queueId })));
}
