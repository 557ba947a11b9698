/** How a group retries, where somebody has chosen it; without a row it does as RocketMQ does. */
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
