/** Sends that were not stored because their once key was known. They leave no record, so the leader reports their number. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, text, u64 } from '../../../../protocol/wire/record-fields.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { KEPT_PERIOD_COUNT } from '../../tables/account/forms.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';

/** The totals at the end of each period of the account in which they rose. */
export const keyRepeats = defineTable({
  prefix: numberedTable(10),
  name: 'once key repeats',
  since: LEVEL_OF.once,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, period: u32Column },
  valueColumns: { repeats: u64Column, conflicts: u64Column },
});

export interface KeyRepeats {
  repeats: number;
  conflicts: number;
}

/** The totals when the period began, or now if it has not begun. */
export function keyRepeatsOf(
  tables: Tables,
  topicNumber: number,
  period = Number.POSITIVE_INFINITY,
): KeyRepeats {
  const rows = [...tables.of(keyRepeats).rows({ topicNumber })];
  const { repeats = 0, conflicts = 0 } = rows.findLast((row) => row.period < period) ?? {};
  return { repeats, conflicts };
}

const repeatsAddFormat = commandFormat(
  'repeatsAdd',
  243,
  { topic: field(1, text), repeats: field(2, u64), conflicts: field(3, u64), atMs: field(4, u64) },
  { since: LEVEL_OF.once },
);

export const repeatsAdd = defineCommand(repeatsAddFormat, {
  summary: 'counts sends that repeated a once key, with equal and with other contents',
  apply: (tables, { topic, repeats, conflicts, atMs }): { readonly kind: 'repeatsAdd' } => {
    const topicNumber = tables.topics.get(topic)?.number;
    tables.calendar.pass(atMs);
    if (topicNumber === undefined) return { kind: 'repeatsAdd' };
    const table = tables.of(keyRepeats);
    const rows = [...table.rows({ topicNumber })];
    const last = rows.at(-1);
    // One row from before the kept periods remains, for their opening totals.
    for (const row of rows.slice(0, -KEPT_PERIOD_COUNT - 1)) table.delete(row);
    table.put({
      topicNumber,
      period: tables.calendar.present.period,
      repeats: (last?.repeats ?? 0) + repeats,
      conflicts: (last?.conflicts ?? 0) + conflicts,
    });
    return { kind: 'repeatsAdd' };
  },
  digest: (words) => words.u32(243),
});
