/**
 * The mode for consumers that let the broker assign queues. They pull the assigned queues or,
 * with a row here, receive message by message (POP).
 */
import { field, flag, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

export const popModes = defineTable({
  prefix: 'o',
  name: 'POP modes',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn },
  valueColumns: { sinceMs: u64Column },
});

const popModePutFormat = commandFormat(
  'popModePut',
  83,
  {
    group: field(1, text),
    topic: field(2, text),
    isPop: field(3, flag),
    atMs: field(4, u64),
  },
  { since: 2 },
);

export interface PopModePutResult {
  readonly kind: 'popModePut';
}

export const popModePut = defineCommand(popModePutFormat, {
  summary: 'says whether members of a group pull a topic or receive it message by message',
  apply: (tables, { atMs: sinceMs, group, isPop, topic }): PopModePutResult => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber === undefined) return { kind: 'popModePut' };
    const rows = tables.of(popModes);
    if (isPop) rows.put({ topicNumber, group, sinceMs });
    else rows.delete({ topicNumber, group });
    return { kind: 'popModePut' };
  },
  digest: (words) => words.u32(83),
});
