/** The retry policy of a consumer group. Without a row, RocketMQ's defaults apply. */
import { defineTable, textColumn, u64Column } from '../define-table.ts';

export const groupPolicies = defineTable({
  letter: 'g',
  name: 'group policies',
  since: 2,
  topicAt: null,
  keyColumns: { group: textColumn },
  valueColumns: {
    firstDelayMs: u64Column,
    lastDelayMs: u64Column,
    deadLetterTopic: textColumn,
  },
});
