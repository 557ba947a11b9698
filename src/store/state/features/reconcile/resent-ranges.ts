/**
 * The parts of lost logs whose messages were sent again. A term has one leader and so one log: term and physical offset
 * name a lost record on every disk that has it. Ranges that touch are joined, so a finished term has few rows.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional, term } from '../../../../protocol/requests/call-fields.ts';
import { field, physicalOffset, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, u64Column } from '../../tables/define-table.ts';
import type { RowTableView } from '../../tables/row-table.ts';
import { defineCommand } from '../define-command.ts';

/** Both ends are inclusive. */
export const resentRanges = defineTable({
  prefix: '>',
  name: 'resent ranges',
  since: LEVEL_OF.reconcile,
  topicAt: null,
  keyColumns: { lostTerm: u64Column, to: u64Column },
  valueColumns: { from: u64Column },
});

type Ranges = RowTableView<typeof resentRanges.keyColumns, typeof resentRanges.valueColumns>;

export function isResent(ranges: Ranges, lostTerm: number, offset: number): boolean {
  const [next] = ranges.rows({ lostTerm }, { lostTerm, to: offset });
  return next !== undefined && next.from <= offset;
}

const resendAdvanceFormat = commandFormat(
  'resendAdvance',
  238,
  {
    lostTerm: field(1, term),
    from: field(2, physicalOffset),
    to: field(3, physicalOffset),
    /** The other broker group whose log it was. That one keeps the range; here the command only marks the copy. */
    lostBy: field(4, optional(text), { since: LEVEL_OF.passedResends }),
  },
  { since: LEVEL_OF.reconcile },
);

export const resendAdvance = defineCommand(resendAdvanceFormat, {
  summary: 'records that the message in this part of a lost log is stored again, or was already',
  apply: (tables, { lostTerm, from, to, lostBy }) => {
    if (lostBy !== undefined) return { kind: 'resendAdvance' } as const;
    const ranges = tables.of(resentRanges);
    const joined = { lostTerm, from: from as number, to: to as number };
    const touched: number[] = [];
    for (const row of ranges.rows({ lostTerm }, { lostTerm, to: Math.max(0, from - 1) })) {
      if (row.from > to + 1) break;
      touched.push(row.to);
      joined.from = Math.min(joined.from, row.from);
      joined.to = Math.max(joined.to, row.to);
    }
    for (const end of touched) ranges.delete({ lostTerm, to: end });
    ranges.put(joined);
    return { kind: 'resendAdvance' } as const;
  },
  digest: (words) => words.u32(238),
});
