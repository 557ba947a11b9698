/**
 * Queues that the members of a group divide among themselves, as RocketMQ 4 has it: they read them at offsets of their
 * own and save how far they are. A queue that has a row here gives nothing to members that receive message by message,
 * so no message goes to both; the offset where the group goes on is the same for all.
 */
import { field, flag, text, u32List, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';
import { endRewind } from './pull-rewinds.ts';

export const pulledQueues = defineTable({
  prefix: 'p',
  name: 'pulled queues',
  since: 2,
  topicAt: 'first',
  isCached: true,
  keyColumns: { topicNumber: u32Column, group: textColumn, queueId: u32Column },
  valueColumns: { sinceMs: u64Column },
});

const pullSwitchFormat = commandFormat(
  'pullSwitch',
  60,
  {
    group: field(1, text),
    topic: field(2, text),
    queueIds: field(3, u32List),
    /** false gives the queue to members that receive message by message. */
    isPulled: field(4, flag),
    atMs: field(5, u64),
  },
  { since: 2 },
);

export interface PullSwitchedResult {
  readonly kind: 'pullSwitched';
}

export const pullSwitch = defineCommand(pullSwitchFormat, {
  summary: 'gives queues of a topic to members of a group that pull, or takes them back',
  apply: (tables, command): PullSwitchedResult => {
    const topic = tables.topics.get(command.topic);
    const rows = tables.of(pulledQueues);
    for (const queueId of command.queueIds) {
      if (topic === null || queueId >= topic.config.queueCount) continue;
      const key = { topicNumber: topic.number, group: command.group, queueId };
      if (!command.isPulled) rows.delete(key);
      else if (rows.get(key) === null) {
        rows.put({ ...key, sinceMs: command.atMs });
        endRewind(tables, key);
      }
    }
    return { kind: 'pullSwitched' };
  },
  digest: (words) => words.u32(60),
});
