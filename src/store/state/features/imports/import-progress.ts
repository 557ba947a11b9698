/**
 * How far queues of a RocketMQ cluster have been taken over. A row changes in the same entry as the messages that it
 * counts, so an import that resumes after a crash stores each message once.
 */
import { field, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

/** The value of `unevenFrom` when all queues are even. */
export const EVEN = Number.MAX_SAFE_INTEGER;

export const importProgress = defineTable({
  prefix: 'i',
  name: 'import progress',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, source: textColumn, sourceQueueId: u32Column },
  valueColumns: {
    queueId: u32Column,
    sourceFirst: u64Column,
    sourceNext: u64Column,
    first: u64Column,
    next: u64Column,
    unevenFrom: u64Column,
  },
});

const importAdvanceFormat = commandFormat(
  'importAdvance',
  93,
  {
    topic: field(1, text),
    queueId: field(2, u32),
    source: field(3, text),
    sourceQueueId: field(4, u32),
    /** Source offsets of the messages that precede this command. */
    sourceFrom: field(5, u64),
    sourceNext: field(6, u64),
    count: field(7, u32),
  },
  { since: 2 },
);

export interface ImportAdvancedResult {
  readonly kind: 'importAdvanced';
}

export const importAdvance = defineCommand(importAdvanceFormat, {
  summary:
    'records that the preceding messages were imported from a RocketMQ queue, up to this offset',
  apply: (tables, command): ImportAdvancedResult => {
    const { queueId, source, sourceQueueId, sourceFrom, sourceNext, count } = command;
    const topicNumber = tables.topics.get(command.topic)?.number;
    if (topicNumber === undefined) return { kind: 'importAdvanced' };
    const rows = tables.of(importProgress);
    const key = { topicNumber, source, sourceQueueId };
    const { min, next } = tables.queues.range(topicNumber, queueId);
    const first = next - count;
    const known = rows.get(key);
    if (known === null) {
      // Messages that were already in the queue were never in RocketMQ, so no group has consumed them.
      const unevenFrom = first > min ? min : isGap(command) ? first : EVEN;
      rows.put({ ...key, queueId, sourceFirst: sourceFrom, sourceNext, first, next, unevenFrom });
      return { kind: 'importAdvanced' };
    }
    const isEven = count === 0 || first === known.next;
    const isWhole = sourceFrom === known.sourceNext && !isGap(command);
    const unevenFrom =
      isEven && isWhole ? known.unevenFrom : Math.min(known.unevenFrom, known.next);
    const end = count === 0 ? known.next : next;
    rows.put({ ...key, ...known, sourceNext, next: end, unevenFrom });
    return { kind: 'importAdvanced' };
  },
  digest: (words) => words.u32(93),
});

/** Whether some source offsets had no readable message. */
function isGap({
  sourceFrom,
  sourceNext,
  count,
}: Record<'sourceFrom' | 'sourceNext' | 'count', number>) {
  return sourceNext - sourceFrom !== count;
}
