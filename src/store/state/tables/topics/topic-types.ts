/** The types of messages that a topic accepts, where somebody has chosen them; without a row it accepts every type. */
import { defineTable, u32Column } from '../define-table.ts';

export const topicTypes = defineTable({
  letter: 'V',
  name: 'topic types',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, messageType: u32Column },
  valueColumns: {},
});

/**
 * No type, but a row beside them, from feature level 3 on: they do not bind classic producers. In RocketMQ only the proxy
 * checks a type.
 */
export const CLASSIC_EXEMPTION = 0xffff_ffff;

export const priorityQueues = defineTable({
  letter: 'h',
  name: 'priority queues',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column },
  valueColumns: { priority: u32Column },
});
