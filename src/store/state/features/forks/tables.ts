/**
 * Where each incarnation of the broker group ended (ADR-26). The first entry of the next one writes the rows, so they
 * exist before its leader serves.
 */

import type { LogIndex, PhysicalOffset } from '../../../../base/units.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { rewindPulls } from '../consumers/pull-rewinds.ts';

export const incarnationEnds = defineTable({
  prefix: '(',
  name: 'incarnation ends',
  since: 3,
  topicAt: null,
  keyColumns: { incarnation: u32Column },
  valueColumns: {
    end: u64Column,
    nextIndex: u64Column,
    messageCount: u64Column,
    lastStoredAtMs: u64Column,
  },
});

/** A queue that had no message when the incarnation ended has no row. */
export const queueEnds = defineTable({
  prefix: ')',
  name: 'queue ends of incarnations',
  since: 3,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column, incarnation: u32Column },
  valueColumns: { end: u64Column },
});

/** @param next the first entry of a later incarnation */
export function endIncarnation(
  tables: Tables,
  incarnation: number,
  next: { readonly index: LogIndex; readonly payloadOffset: PhysicalOffset },
): void {
  tables.of(incarnationEnds).put({
    incarnation,
    end: next.payloadOffset,
    nextIndex: next.index,
    messageCount: tables.messageList.next,
    lastStoredAtMs: tables.messageList.newestStoreTimestampMs,
  });
  const rows = tables.of(queueEnds);
  // The digest depends on the order.
  const topics = tables.topics.all().toSorted((a, b) => a.number - b.number);
  for (const { number: topicNumber, config } of topics) {
    for (let queueId = 0; queueId < config.queueCount; queueId++) {
      const end = tables.queues.range(topicNumber, queueId).next;
      if (end > 0) rows.put({ topicNumber, queueId, incarnation, end });
    }
    rewindPulls(tables, topicNumber);
  }
}
