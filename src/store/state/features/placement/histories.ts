/** The cluster ids of the broker groups that were restored or recovered into this cluster, and of those they replaced. */

import { clusterNameOf, hasSuffix } from '../../../../base/cluster-name.ts';
import type { Roster } from '../../../../protocol/nodes/name-server.ts';
import { PLACEMENT_LEVEL } from '../../../../protocol/requests/placement.ts';
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, flagColumn, textColumn } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';
import { brokerGroups } from './broker-groups.ts';

export const histories = defineTable({
  letter: '&',
  name: 'histories',
  since: PLACEMENT_LEVEL,
  topicAt: null,
  keyColumns: { brokerGroup: textColumn, clusterId: textColumn },
  valueColumns: { isFormer: flagColumn },
});

const historyPutFormat = commandFormat(
  'historyPut',
  210,
  { brokerGroup: field(1, text), clusterId: field(2, text) },
  { since: PLACEMENT_LEVEL },
);

export interface HistoryPutResult {
  readonly kind: 'historyPut';
}

export const historyPut = defineCommand(historyPutFormat, {
  summary:
    'makes a new cluster id count for a broker group, and marks its other ids in that cluster as former',
  apply: (tables, { brokerGroup, clusterId }): HistoryPutResult => {
    const rows = tables.of(histories);
    if (rows.get({ brokerGroup, clusterId }) !== null) return { kind: 'historyPut' };
    const name = clusterNameOf(clusterId);
    const earlier = [...rows.rows({ brokerGroup })].map((row) => row.clusterId);
    for (const former of [name, ...earlier.filter((id) => clusterNameOf(id) === name)]) {
      rows.put({ brokerGroup, clusterId: former, isFormer: true });
    }
    rows.put({ brokerGroup, clusterId, isFormer: false });
    return { kind: 'historyPut' };
  },
  digest: (words) => words.u32(210),
});

/**
 * Whether this log continues an earlier one in its cluster, and has not been compared with the other groups yet. Its
 * spans may then be out of date. Below the level of fixed topics there is nothing to compare.
 */
export function awaitsRejoin(
  state: { readonly tables: Tables; readonly featureLevel: number },
  { groupId, clusterId }: { readonly groupId: string; readonly clusterId: string },
): boolean {
  if (!hasSuffix(clusterId) || state.featureLevel < PLACEMENT_LEVEL) return false;
  return state.tables.of(histories).get({ brokerGroup: groupId, clusterId }) === null;
}

export function rosterOf(tables: Tables, ownClusterId: string): Roster | null {
  const groups = [...tables.of(brokerGroups).rows()].map(({ brokerGroup, heir }) => ({
    group: brokerGroup,
    isRetired: heir !== '',
  }));
  // A log that was restored under another cluster name still has the rows of the cluster that it came from.
  const name = clusterNameOf(ownClusterId);
  const replaced = [...tables.of(histories).rows()]
    .filter(({ isFormer, clusterId }) => isFormer && clusterNameOf(clusterId) === name)
    .map(({ brokerGroup, clusterId }) => ({ group: brokerGroup, cluster: clusterId }));
  return groups.length < 2 && replaced.length === 0 ? null : { groups, replaced };
}
