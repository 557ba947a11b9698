/** The command by which a broker group learns that another one, or it itself, has a new history (placement/histories.ts). */

import { clusterNameOf } from '../../../../base/cluster-name.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { Tables } from '../../tables/tables.ts';
import { rewindPulls } from '../consumers/pull-rewinds.ts';
import { defineCommand } from '../define-command.ts';
import { histories, partsOf } from '../placement/histories.ts';
import { ownSpans } from '../placement/own-spans.ts';
import { placedSpans } from '../placement/placements.ts';

const historyPutFormat = commandFormat(
  'historyPut',
  210,
  { brokerGroup: field(1, text), clusterId: field(2, text) },
  { since: LEVEL_OF.placement },
);

export interface HistoryPutResult {
  readonly kind: 'historyPut';
}

export const historyPut = defineCommand(historyPutFormat, {
  summary:
    'makes a new history count for a broker group, marks its others in that cluster as former, and after a site failover rewinds pulls of topics with queues that came from it',
  apply: (tables, { brokerGroup, clusterId }): HistoryPutResult => {
    const rows = tables.of(histories);
    if (rows.get({ brokerGroup, clusterId }) !== null) return { kind: 'historyPut' };
    const { id, incarnation } = partsOf(clusterId);
    const name = clusterNameOf(id);
    // A log may have rows from a cluster of another name.
    const known = [...rows.rows({ brokerGroup })]
      .map((row) => ({ ...row, ...partsOf(row.clusterId) }))
      .filter((row) => clusterNameOf(row.id) === name);
    // Ids have no order, but an id that is already known has been replaced by any other id that counts now.
    const isKnownId = known.some((row) => row.id === id);
    const isFormer = known.some(
      (row) => !row.isFormer && (row.id === id ? row.incarnation > incarnation : isKnownId),
    );
    for (const former of isFormer ? [] : [name, id, ...known.map((row) => row.clusterId)]) {
      rows.put({ brokerGroup, clusterId: former, isFormer: true });
    }
    rows.put({ brokerGroup, clusterId, isFormer });
    if (incarnation > 0 && !isFormer) rewindMovedQueues(tables, brokerGroup);
    return { kind: 'historyPut' };
  },
  digest: (words) => words.u32(210),
});

/**
 * A member that has moved on to a span here would never see the rewind in an earlier span of a group that has failed
 * over. A rewind here makes its next pull look at the whole chain (cluster/queue-pulls.ts).
 */
function rewindMovedQueues(tables: Tables, failedOver: string): void {
  const numbers = tables.topics.all().map(({ number }) => number);
  // The digest depends on the order.
  for (const topicNumber of numbers.sort((a, b) => a - b)) {
    if (followsSpanOf(tables, topicNumber, failedOver)) rewindPulls(tables, topicNumber);
  }
}

/** This copy of the catalogue may lack the latest moves, and an own span knows only the one before it. */
function followsSpanOf(tables: Tables, topicNumber: number, other: string): boolean {
  for (const { epoch, from, queueId } of tables.of(ownSpans).rows({ topicNumber })) {
    if (epoch === 0) continue;
    const chain = [...tables.of(placedSpans).rows({ topicNumber, queueId })];
    if (from === other || chain.some((each) => each.epoch < epoch && each.brokerGroup === other))
      return true;
  }
  return false;
}
