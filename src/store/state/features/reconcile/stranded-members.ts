/** The members that have committed entries which this log lacks. The row outlives their process, which may be stopped at any time. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, nodeId, text } from '../../../../protocol/wire/record-fields.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, flagColumn, textColumn } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

/** `isSettled`: their messages are stored again. */
export const strandedMembers = defineTable({
  prefix: numberedTable(47),
  name: 'stranded members',
  since: LEVEL_OF.strandedMembers,
  topicAt: null,
  keyColumns: { nodeId: textColumn },
  valueColumns: { directory: textColumn, isSettled: flagColumn },
});

const strandedPutFormat = commandFormat(
  'strandedPut',
  239,
  { nodeId: field(1, nodeId), directory: field(2, text), isSettled: field(3, flag) },
  { since: LEVEL_OF.strandedMembers },
);

export const strandedPut = defineCommand(strandedPutFormat, {
  summary:
    'records that a member has committed entries that this log lacks, or that its messages are stored again',
  apply: (tables, { nodeId, directory, isSettled }) => {
    tables.of(strandedMembers).put({ nodeId, directory, isSettled });
    return { kind: 'strandedPut' } as const;
  },
  digest: (words) => words.u32(239),
});
