/**
 * Where the terms begin and end, around each failover and while a member is away. An old directory may return after retention has removed those
 * entries, and only this tells which of its own the group has kept.
 */
import { LogIndex, Term } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import {
  RECONCILE_LIMITS,
  type TermRun,
  termRun,
} from '../../../../protocol/requests/reconcile.ts';
import { field, list } from '../../../../protocol/wire/record-fields.ts';
import type { EntryId } from '../../../../raft/entry.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';
import type { RowTableView } from '../../tables/row-table.ts';
import { defineCommand } from '../define-command.ts';

export const termRuns = defineTable({
  prefix: '<',
  name: 'term runs',
  since: LEVEL_OF.reconcile,
  topicAt: null,
  keyColumns: { term: u64Column },
  valueColumns: {
    firstIndex: u64Column,
    lastIndex: u64Column,
    firstCrc: u32Column,
    lastCrc: u32Column,
    committedIndex: u64Column,
  },
});

type Rows = RowTableView<typeof termRuns.keyColumns, typeof termRuns.valueColumns>;

export function recordedRuns(rows: Rows): readonly TermRun[] {
  return [...rows.rows()].map((row) => ({
    ...row,
    term: Term(row.term),
    firstIndex: LogIndex(row.firstIndex),
    lastIndex: LogIndex(row.lastIndex),
    committedIndex: LogIndex(row.committedIndex),
  }));
}

/** The first and last entry of the newest recorded terms. */
export function termBounds(rows: Rows): readonly EntryId[] {
  return recordedRuns(rows)
    .slice(-RECONCILE_LIMITS.termsMax)
    .flatMap(({ firstIndex, lastIndex, term }) =>
      [firstIndex, lastIndex].map((index) => ({ term, index })),
    );
}

const termRunsPutFormat = commandFormat(
  'termRunsPut',
  237,
  { runs: field(1, list(termRun)) },
  { since: LEVEL_OF.reconcile },
);

export const termRunsPut = defineCommand(termRunsPutFormat, {
  summary:
    'records the first and last entry of the terms around a site failover, or while a member is away',
  apply: (tables, { runs }) => {
    for (const run of runs) tables.of(termRuns).put(run);
    return { kind: 'termRunsPut' } as const;
  },
  digest: (words) => words.u32(237),
});
