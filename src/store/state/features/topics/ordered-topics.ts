/**
 * Topics with messages in order, each with the queues that its message groups have. That set is fixed before the first such
 * message: queues that come later get none of them, so a message group never has messages in two queues.
 */
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, u32Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

export const orderedTopics = defineTable({
  prefix: 'L',
  name: 'ordered topics',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: { queueCount: u32Column },
});

const orderBeginFormat = commandFormat('orderBegin', 40, { topic: field(1, text) }, { since: 2 });

export interface OrderBegunResult {
  readonly kind: 'orderBegun';
  /** 0: there is no such topic. */
  readonly queueCount: number;
}

export const orderBegin = defineCommand(orderBeginFormat, {
  summary: 'permanently maps the message groups of a topic to its current queues',
  apply: (tables, command): OrderBegunResult => {
    const topic = tables.topics.get(command.topic);
    if (topic === null) return { kind: 'orderBegun', queueCount: 0 };
    const rows = tables.of(orderedTopics);
    const key = { topicNumber: topic.number };
    const known = rows.get(key);
    if (known !== null) return { kind: 'orderBegun', ...known };
    // Queues of priorities come after those that message groups may have.
    const { priorityQueues, queueCount: allCount } = topic.config;
    const queueCount = priorityQueues[0]?.queueId ?? allCount;
    rows.put({ ...key, queueCount });
    return { kind: 'orderBegun', queueCount };
  },
  digest: (words, { queueCount }) => {
    words.u32(40);
    words.u32(queueCount);
  },
});
