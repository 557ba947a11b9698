/**
 * How many messages each standby is known to have. A leader learns that from the standby itself; these rows serve a new
 * leader while a standby is silent. They are lower bounds, about committed messages only, so they hold in every term.
 */
import { field, list, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u64Column } from '../../tables/define-table.ts';
import { defineCommand } from '../define-command.ts';

/** Rows are keyed by store, because a restored group may use a node id again. */
export const standbyMarks = defineTable({
  prefix: '~',
  name: 'standby marks',
  since: 3,
  topicAt: null,
  keyColumns: { storeUuid: textColumn },
  valueColumns: { messageCount: u64Column },
});

const standbyMarksPutFormat = commandFormat(
  'standbyMarksPut',
  228,
  { marks: field(1, list({ storeUuid: field(1, text), messageCount: field(2, u64) })) },
  { since: 3 },
);

export interface StandbyMarksPutResult {
  readonly kind: 'standbyMarksPut';
}

export const standbyMarksPut = defineCommand(standbyMarksPutFormat, {
  summary: 'records how many messages each standby has, in place of all earlier marks',
  apply: (tables, { marks }): StandbyMarksPutResult => {
    const rows = tables.of(standbyMarks);
    rows.clear({});
    for (const mark of marks) rows.put(mark);
    return { kind: 'standbyMarksPut' };
  },
  digest: (words) => words.u32(228),
});
