/** How far `mq-raft export` has copied each queue. A row is saved after RocketMQ has stored the messages that it counts. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { exportRow } from '../../../../protocol/requests/exports.ts';
import { field, flag, list, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

/** No topic has the number 0. This row has the number of the latest run in `next`, and the export id in `note`. */
export const LATEST_RUN = { topicNumber: 0, queueId: 0, group: '' } as const;
/** This row has the time of the first run in `next`, until the export is ended. */
export const BEGINNING = { ...LATEST_RUN, queueId: 1 } as const;

export const exportProgress = defineTable({
  prefix: '_',
  name: 'export progress',
  since: LEVEL_OF.export,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column, group: textColumn },
  valueColumns: { next: u64Column, note: textColumn },
});

const exportAdvanceFormat = commandFormat(
  'exportAdvance',
  145,
  {
    run: field(1, u64),
    exportId: field(2, text),
    rows: field(3, list(exportRow)),
    isEnd: field(4, flag),
    atMs: field(5, u64),
  },
  { since: LEVEL_OF.export },
);

export const exportAdvance = defineCommand(exportAdvanceFormat, {
  summary: 'records how far queues were exported to RocketMQ, unless a later run has done so',
  apply: (tables, { run, exportId, rows, isEnd, atMs }): { readonly kind: 'exportAdvanced' } => {
    const table = tables.of(exportProgress);
    if (run < (table.get(LATEST_RUN)?.next ?? 0)) return { kind: 'exportAdvanced' };
    // Replicas differ in the rows of deleted topics, so those are left to the purge.
    for (const { number } of isEnd ? tables.topics.all() : []) table.clear({ topicNumber: number });
    table.put({ ...LATEST_RUN, next: run, note: exportId });
    if (isEnd) table.delete(BEGINNING);
    else if (table.get(BEGINNING) === null) table.put({ ...BEGINNING, next: atMs, note: '' });
    for (const row of rows) if (tables.topics.byNumber(row.topicNumber) !== null) table.put(row);
    return { kind: 'exportAdvanced' };
  },
  digest: (words) => words.u32(145),
});
