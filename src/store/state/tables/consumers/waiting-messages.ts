/**
 * Messages that a group has passed and not been given, because one of their message group is still in flight: one row
 * for a message group, however many wait. They are all its messages from the first offset to the next offset of the
 * consumer group.
 */
import type { QueueOffset } from '../../../../base/units.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../define-table.ts';

export const waitingMessages = defineTable({
  prefix: 'Z',
  name: 'waiting messages',
  since: 2,
  topicAt: 'first',
  keyColumns: {
    topicNumber: u32Column,
    group: textColumn,
    queueId: u32Column,
    orderKey: u32Column,
  },
  valueColumns: { firstOffset: u64Column, messageCount: u64Column },
});

export interface WaitingMessages {
  /** Hash of the message group (protocol/message/message-group.ts). */
  readonly orderKey: number;
  readonly firstOffset: QueueOffset;
  readonly messageCount: number;
}
