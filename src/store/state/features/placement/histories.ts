/** The cluster ids of the broker groups that were restored or recovered into this cluster, and of those they replaced. */

import { CLUSTER_ID, clusterNameOf, hasSuffix } from '../../../../base/cluster-name.ts';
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

/** Names the history of a broker group's log. A log that has lost its end must get a new name. */
export function historyOf({ clusterId }: { readonly clusterId: string }): string {
  return clusterId;
}

export function isHistory(text: string): boolean {
  return CLUSTER_ID.test(text);
}

/** Whether the history continues an earlier one of its cluster. */
export function isSuccessor(history: string): boolean {
  return hasSuffix(history);
}

/** Whether a history that rejoins takes the place of another. A log may have rows from a cluster of another name. */
function replaces(history: string, other: string): boolean {
  return clusterNameOf(history) === clusterNameOf(other);
}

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
    const known = [...rows.rows({ brokerGroup })].map((row) => row.clusterId);
    for (const former of [clusterNameOf(clusterId), ...known]) {
      if (!replaces(clusterId, former)) continue;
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
  identity: { readonly groupId: string } & Parameters<typeof historyOf>[0],
): boolean {
  const clusterId = historyOf(identity);
  if (!isSuccessor(clusterId) || state.featureLevel < PLACEMENT_LEVEL) return false;
  return state.tables.of(histories).get({ brokerGroup: identity.groupId, clusterId }) === null;
}

export function isReplaced(tables: Tables, brokerGroup: string, history: string): boolean {
  return tables.of(histories).get({ brokerGroup, clusterId: history })?.isFormer === true;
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
