/** How recent the once keys of a topic are in this broker group. Retention, moves and `ONCE_SINCE` depend on that. */

import type { PhysicalOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';

export const onceTimes = defineTable({
  prefix: numberedTable(2),
  name: 'once key times',
  since: LEVEL_OF.once,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: { newestMs: u64Column, uncheckedMs: u64Column },
});

export interface OnceTimes {
  /** No record with a key was stored later; 0 without one. */
  readonly newestMs: number;
  /** When the last key was sent that no look-up finds: it was stored as an ordinary property, or has left the log. */
  readonly uncheckedMs: number;
}

/** LOG. `newestMs` is rounded up to this, so that few messages change the row. */
const STEP_MS = 1_000;

/** The last row that a keyed message has read. The next message nearly always has the same one. */
const lastRead = new WeakMap<Tables, { readonly topicNumber: number; readonly newestMs: number }>();

export function onceTimesOf(tables: Tables, topicNumber: number): OnceTimes {
  return tables.of(onceTimes).get({ topicNumber }) ?? { newestMs: 0, uncheckedMs: 0 };
}

export function noteKey(tables: Tables, topicNumber: number, storedMs: number): void {
  const last = lastRead.get(tables);
  if (last?.topicNumber === topicNumber && storedMs <= last.newestMs) return;
  const times = onceTimesOf(tables, topicNumber);
  const newestMs = Math.max(times.newestMs, Math.ceil(storedMs / STEP_MS) * STEP_MS);
  if (newestMs > times.newestMs) tables.of(onceTimes).put({ topicNumber, ...times, newestMs });
  lastRead.set(tables, { topicNumber, newestMs });
}

/** The message was imported, or admitted before this broker group knew of the period. */
export function noteUncheckedKey(tables: Tables, topicNumber: number, sentMs: number): void {
  if (tables.admin.featureLevel < onceTimes.since) return;
  const times = onceTimesOf(tables, topicNumber);
  if (sentMs > times.uncheckedMs)
    tables.of(onceTimes).put({ topicNumber, ...times, uncheckedMs: sentMs });
}

/**
 * Call this before the log start moves. Keys can leave within their period: in a disaster recovery, or if this broker
 * group has not heard that the period is longer now.
 */
export function noteKeysLeaving(tables: Tables, logStart: PhysicalOffset): void {
  const { messageList, topics } = tables;
  const first = messageList.numberAt(logStart);
  if (first === messageList.first || tables.admin.featureLevel < onceTimes.since) return;
  const goneMs = messageList.storeTimestampMs(first - 1);
  for (const { newestMs, topicNumber } of [...tables.of(onceTimes).rows()]) {
    if (topics.byNumber(topicNumber) !== null)
      noteUncheckedKey(tables, topicNumber, Math.min(newestMs, goneMs));
  }
}
