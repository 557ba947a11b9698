/** How much of this log the cluster's archive holds. Retention stays behind that point. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { archivedEnd } from '../../../../protocol/requests/archive.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

/** One row. It counts only under its cluster id and URL: a restored group has the row of another history. */
export const archiveMark = defineTable({
  prefix: '"',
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

/** One row: the path of the key file with which the mark was written. Empty without encryption. */
export const archiveKeyFile = defineTable({
  prefix: 'Ï',
  name: 'archive key file',
  since: LEVEL_OF.purgeUndo,
  topicAt: null,
  keyColumns: {},
  valueColumns: { path: textColumn },
});

const archiveAdvanceFormat = commandFormat(
  'archiveAdvance',
  151,
  {
    ...archivedEnd,
    clusterId: field(4, text),
    url: field(5, text),
    keyFile: field(6, optional(text), { since: LEVEL_OF.purgeUndo }),
  },
  { since: LEVEL_OF.archive },
);

export const archiveAdvance = defineCommand(archiveAdvanceFormat, {
  summary: 'records the last entry that the archive has',
  apply: (
    tables,
    { kind: _, keyFile = '', ...mark },
    place,
  ): { readonly kind: 'archiveAdvanced' } => {
    tables.of(archiveMark).put({ ...mark, entryIndex: place.index });
    if (tables.admin.featureLevel >= archiveKeyFile.since)
      tables.of(archiveKeyFile).put({ path: keyFile });
    return { kind: 'archiveAdvanced' };
  },
  digest: (words) => words.u32(151),
});
