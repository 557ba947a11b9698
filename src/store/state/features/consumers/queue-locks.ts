/**
 * Queues whose messages one member of a group consumes in their order, alone, as RocketMQ 4 has it. Its holder renews
 * the lock; the lock outlives the leader that gave it.
 */
import { field, text, u32List, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

export const queueLocks = defineTable({
  prefix: 'q',
  name: 'queue locks',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn, queueId: u32Column },
  valueColumns: { clientId: textColumn, untilMs: u64Column },
});

const queueLockFormat = commandFormat(
  'queueLock',
  61,
  {
    group: field(1, text),
    topic: field(2, text),
    queueIds: field(3, u32List),
    clientId: field(4, text),
    atMs: field(5, u64),
    /** When the lock expires; 0 unlocks. */
    untilMs: field(6, u64),
  },
  { since: 2 },
);

export interface QueueLockedResult {
  readonly kind: 'queueLocked';
  /** The requested queues that no other member has locked. */
  readonly queueIds: readonly number[];
}

export const queueLock = defineCommand(queueLockFormat, {
  summary: 'gives queues to one member of a group until a time, renews that, or takes them back',
  apply: (tables, command): QueueLockedResult => {
    const { clientId, group, untilMs } = command;
    const topic = tables.topics.get(command.topic);
    const rows = tables.of(queueLocks);
    const queueIds = command.queueIds.filter((queueId) => {
      if (topic === null || queueId >= topic.config.queueCount) return false;
      const key = { topicNumber: topic.number, group, queueId };
      const held = rows.get(key);
      if (held !== null && held.clientId !== clientId && held.untilMs > command.atMs) return false;
      if (untilMs === 0) rows.delete(key);
      else rows.put({ ...key, clientId, untilMs });
      return true;
    });
    return { kind: 'queueLocked', queueIds };
  },
  digest: (words, { queueIds }) => {
    words.u32(61);
    for (const queueId of queueIds) words.u32(queueId);
  },
});
