/** The histories of the broker groups that were restored, recovered or failed over, and those that they replaced. */

import { BROKER_GROUP_NAME } from '../../../../base/broker-group-name.ts';
import { CLUSTER_ID, clusterNameOf, hasSuffix } from '../../../../base/cluster-name.ts';
import type { Term } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { Roster } from '../../../../protocol/nodes/name-server.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import { defineTable, flagColumn, textColumn } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { brokerGroups } from './broker-groups.ts';
import { isLost } from './lost-groups.ts';

export const histories = defineTable({
  prefix: '&',
  name: 'histories',
  since: LEVEL_OF.placement,
  topicAt: null,
  keyColumns: { brokerGroup: textColumn, clusterId: textColumn },
  valueColumns: { isFormer: flagColumn },
});

/** `ID`, or `ID~INCARNATION` after a failover. A cluster id has no tilde. */
const HISTORY = /^([^~]*)(?:~([1-9]\d{0,6}))?$/;

/** Names the history of a broker group's log. A log that has lost its end must get a new name. */
export function historyOf({
  clusterId,
  term,
}: {
  readonly clusterId: string;
  readonly term: Term;
}): string {
  const incarnation = incarnationOf(term);
  return incarnation === 0 ? clusterId : `${clusterId}~${incarnation}`;
}

export function partsOf(history: string): { readonly id: string; readonly incarnation: number } {
  const [, id = '', digits = '0'] = HISTORY.exec(history) ?? [];
  return { id, incarnation: Number(digits) };
}

export function isHistory(text: string): boolean {
  return CLUSTER_ID.test(partsOf(text).id);
}

/** Whether the history continues an earlier one of its cluster. */
export function isSuccessor(history: string): boolean {
  const { id, incarnation } = partsOf(history);
  return hasSuffix(id) || incarnation > 0;
}

/**
 * Whether this log continues an earlier one in its cluster, and has not been compared with the other groups yet. Its
 * spans may then be out of date. Below the level of fixed topics there is nothing to compare.
 */
export function awaitsRejoin(
  state: { readonly tables: Tables; readonly featureLevel: number; readonly appliedTerm: Term },
  identity: { readonly groupId: string; readonly clusterId: string },
): boolean {
  const clusterId = historyOf({ clusterId: identity.clusterId, term: state.appliedTerm });
  if (!isSuccessor(clusterId) || state.featureLevel < LEVEL_OF.placement) return false;
  return state.tables.of(histories).get({ brokerGroup: identity.groupId, clusterId }) === null;
}

export function isReplaced(tables: Tables, brokerGroup: string, history: string): boolean {
  return tables.of(histories).get({ brokerGroup, clusterId: history })?.isFormer === true;
}

/** Whether a later incarnation with the same cluster id counts. The arguments may be any text. */
export function hasFailedOver(tables: Tables, brokerGroup: string, history: string): boolean {
  const rows = tables.of(histories);
  if (!BROKER_GROUP_NAME.test(brokerGroup)) return false;
  const { id, incarnation } = partsOf(history);
  for (const { clusterId, isFormer } of rows.rows({ brokerGroup })) {
    const known = partsOf(clusterId);
    if (!isFormer && known.id === id && known.incarnation > incarnation) return true;
  }
  return false;
}

export function rosterOf(tables: Tables, ownClusterId: string): Roster | null {
  const groups = [...tables.of(brokerGroups).rows()].map(({ brokerGroup, heir }) => ({
    group: brokerGroup,
    isRetired: heir !== '',
    ...(isLost(tables, brokerGroup) && { isLost: true }),
  }));
  // A log that was restored under another cluster name still has the rows of the cluster that it came from.
  const name = clusterNameOf(ownClusterId);
  const all = [...tables.of(histories).rows()].map((row) => ({
    ...row,
    ...partsOf(row.clusterId),
  }));
  const counting = new Set(
    all.flatMap((row) => (row.isFormer ? [] : `${row.brokerGroup} ${row.id}`)),
  );
  // Name servers tell incarnations apart by their terms.
  const replaced = all
    .filter(({ incarnation, id }) => incarnation === 0 && clusterNameOf(id) === name)
    .filter(({ brokerGroup, id }) => !counting.has(`${brokerGroup} ${id}`))
    .map(({ brokerGroup, id }) => ({ group: brokerGroup, cluster: id }));
  return groups.length < 2 && replaced.length === 0 ? null : { groups, replaced };
}
