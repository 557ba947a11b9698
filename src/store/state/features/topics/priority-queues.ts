/**
 * Queues that a topic has for priorities: one for each that was ever sent, added with its first message. So a priority is
 * any number, and what has none stays in the queues that were there.
 */
import { field, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineCommand } from '../define-command.ts';

const priorityBeginFormat = commandFormat(
  'priorityBegin',
  41,
  { topic: field(1, text), priority: field(2, u32) },
  { since: 2 },
);

export interface PriorityBegunResult {
  readonly kind: 'priorityBegun';
  /** null: there is no such topic. */
  readonly queueId: number | null;
}

export const priorityBegin = defineCommand(priorityBeginFormat, {
  summary: 'the topic gets a queue for messages with this priority, unless it has one',
  apply: (tables, { topic, priority }): PriorityBegunResult => {
    return { kind: 'priorityBegun', queueId: tables.topics.queueOfPriority(topic, priority) };
  },
  digest: (words, { queueId }) => {
    words.u32(41);
    words.u32(queueId === null ? 0 : queueId + 1);
  },
});
