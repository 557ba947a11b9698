/**
 * Since which entry the pulling members of a consumer group have made dead letters without the group being moved back or
 * deleted. Only these letters can answer a repeated send-back: the message of an older one may have come and died again.
 */
import type { LogIndex } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { defineTable, textColumn, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';

export const letterRuns = defineTable({
  prefix: '\\',
  name: 'runs of dead letters',
  since: LEVEL_OF.letterRuns,
  topicAt: null,
  keyColumns: { group: textColumn },
  valueColumns: { firstIndex: u64Column },
});

export function beginLetterRun(tables: Tables, group: string, firstIndex: LogIndex): void {
  if (tables.admin.featureLevel < LEVEL_OF.letterRuns || tables.groups.get(group) === null) return;
  const runs = tables.of(letterRuns);
  if (runs.get({ group }) === null) runs.put({ group, firstIndex });
}

export function endLetterRun(tables: Tables, group: string): void {
  const runs = tables.of(letterRuns);
  if (runs.get({ group }) !== null) runs.delete({ group });
}
