/** How much of this log the cluster's archive holds. Retention stays behind that point. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { archivedEnd } from '../../../../protocol/requests/archive.ts';
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

/** One row. It counts only under its cluster id and URL: a restored group has the row of another history. */
export const archiveMark = defineTable({
  letter: '"',
  name: 'archive mark',
  since: LEVEL_OF.archive,
  topicAt: null,
  keyColumns: {},
  valueColumns: {
    index: u64Column,
    endOffset: u64Column,
    manifest: textColumn,
    clusterId: textColumn,
    url: textColumn,
    /** The entry that recorded the mark. */
    entryIndex: u64Column,
  },
});

const archiveAdvanceFormat = commandFormat(
  'archiveAdvance',
  151,
  { ...archivedEnd, clusterId: field(4, text), url: field(5, text) },
  { since: LEVEL_OF.archive },
);

export const archiveAdvance = defineCommand(archiveAdvanceFormat, {
  summary: 'records the last entry that the archive has',
  apply: (tables, { kind: _, ...mark }, place): { readonly kind: 'archiveAdvanced' } => {
    tables.of(archiveMark).put({ ...mark, entryIndex: place.index });
    return { kind: 'archiveAdvanced' };
  },
  digest: (words) => words.u32(151),
});
