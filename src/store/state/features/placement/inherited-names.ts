/** When this broker group took over the queue locks of a retired one. Until those have expired, it must respect them. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

export const inheritedNames = defineTable({
  prefix: '=',
  name: 'inherited names',
  since: LEVEL_OF.placement,
  topicAt: null,
  keyColumns: { brokerGroup: textColumn },
  valueColumns: { atMs: u64Column },
});

const nameInheritFormat = commandFormat(
  'nameInherit',
  200,
  { brokerGroup: field(1, text), atMs: field(2, u64) },
  { since: LEVEL_OF.placement },
);

export const nameInherit = defineCommand(nameInheritFormat, {
  summary: 'records when this broker group first answered to the name of a retired one',
  apply: (tables, { brokerGroup, atMs }): { readonly kind: 'nameInherit' } => {
    const rows = tables.of(inheritedNames);
    if (rows.get({ brokerGroup }) === null) rows.put({ brokerGroup, atMs });
    return { kind: 'nameInherit' };
  },
  digest: (words) => words.u32(200),
});
