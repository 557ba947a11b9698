/**
 * Where the terms around each failover begin and end. An old directory may return after retention has removed those
 * entries, and only this tells which of its own the group has kept.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { termRun } from '../../../../protocol/requests/reconcile.ts';
import { field, list } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';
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

const termRunsPutFormat = commandFormat(
  'termRunsPut',
  237,
  { runs: field(1, list(termRun)) },
  { since: LEVEL_OF.reconcile },
);

export const termRunsPut = defineCommand(termRunsPutFormat, {
  summary: 'records the first and last entry of the terms around a site failover',
  apply: (tables, { runs }) => {
    for (const run of runs) tables.of(termRuns).put(run);
    return { kind: 'termRunsPut' } as const;
  },
  digest: (words) => words.u32(237),
});
