/**
 * The catalogue's record of where a topic's queues are. A broker group's copy can be behind, so it only finds a queue's
 * owner. The right to write comes from own-spans.ts.
 */

import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { placement, type TopicPlacement } from '../../../../protocol/requests/placement.ts';
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';
import { beginFirstSpans, dropExpiredSpans } from './own-spans.ts';
import { endReservation } from './reservations.ts';

/** A topic without a row is spread, and open in every broker group that has it. */
export const placements = defineTable({
  prefix: '0',
  name: 'placements',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: {
    topicId: textColumn,
    fixedCount: u32Column,
    orderedCount: u32Column,
    home: textColumn,
  },
});

export const placedSpans = defineTable({
  prefix: '1',
  name: 'placed spans',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column, epoch: u32Column },
  valueColumns: { brokerGroup: textColumn, first: u64Column },
});

export const closedGroups = defineTable({
  prefix: '2',
  name: 'closed broker groups',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, brokerGroup: textColumn },
  valueColumns: {},
});

export const stoppedGroups = defineTable({
  prefix: '8',
  name: 'stopped broker groups',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, brokerGroup: textColumn },
  valueColumns: { atMs: u64Column },
});

const placementPutFormat = commandFormat(
  'placementPut',
  180,
  /** `here` names the broker group of this log, which `apply` has no other way to know. */
  { ...placement, here: field(9, text) },
  { since: LEVEL_OF.placement },
);

export interface PlacementPutResult {
  readonly kind: 'placementPut';
}

export const placementPut = defineCommand(placementPutFormat, {
  summary:
    'replaces the placement of a topic, begins the spans of epoch 0 that are placed here, and forgets expired ones',
  apply: (
    tables,
    { topic, topicId, fixedCount, orderedCount, home, spans, closed, stopped, here },
  ): PlacementPutResult => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber === undefined) return { kind: 'placementPut' };
    tables.of(placements).put({ topicNumber, topicId, fixedCount, orderedCount, home });
    tables.of(placedSpans).clear({ topicNumber });
    for (const span of spans) tables.of(placedSpans).put({ topicNumber, ...span });
    tables.of(closedGroups).clear({ topicNumber });
    for (const brokerGroup of closed) tables.of(closedGroups).put({ topicNumber, brokerGroup });
    tables.of(stoppedGroups).clear({ topicNumber });
    for (const each of stopped) tables.of(stoppedGroups).put({ topicNumber, ...each });
    if (fixedCount > 0) endReservation(tables, topic);
    beginFirstSpans(tables, topicNumber, spans, here);
    dropExpiredSpans(tables, topicNumber, spans);
    tables.changes.push({ kind: 'topic', name: topic });
    return { kind: 'placementPut' };
  },
  digest: (words) => words.u32(180),
});

/** Reads every span: keep the result until the topic changes. */
export function placementOf(tables: Tables, topic: string): TopicPlacement | null {
  const topicNumber = tables.topics.get(topic)?.number ?? 0;
  const row = tables.of(placements).get({ topicNumber });
  if (row === null) return null;
  const spans = [...tables.of(placedSpans).rows({ topicNumber })].map(
    ({ queueId, epoch, brokerGroup, first }) => ({ queueId, epoch, brokerGroup, first }),
  );
  const closed = [...tables.of(closedGroups).rows({ topicNumber })].map((each) => each.brokerGroup);
  const stopped = [...tables.of(stoppedGroups).rows({ topicNumber })].map(
    ({ brokerGroup, atMs }) => ({ brokerGroup, atMs }),
  );
  return { topic, ...row, spans, closed: closed.sort(), stopped };
}
