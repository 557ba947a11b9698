/**
 * A pull consumer may have passed a message because it had sent it back, and a failover may have lost that copy. So it
 * returns to its saved offset, as if a reset to that were pending (pulling-view.ts).
 *
 * A rewind writes one row for its topic, however many queues and consumer groups that has. A queue whose own row has a
 * lower count is still to be rewound.
 */
import { defineTable, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';

export const pullRewinds = defineTable({
  prefix: '}',
  name: 'pull rewinds',
  since: 3,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn, queueId: u32Column },
  valueColumns: { count: u32Column },
});

interface Key {
  readonly topicNumber: number;
  readonly group: string;
  readonly queueId: number;
}

/** No consumer group has an empty name. */
function keyOfTopic(topicNumber: number): Key {
  return { topicNumber, group: '', queueId: 0 };
}

function countAt(tables: Pick<Tables, 'of'>, key: Key): number {
  return tables.of(pullRewinds).get(key)?.count ?? 0;
}

/** How often the topic has been rewound. */
export function rewindCountOf(tables: Pick<Tables, 'of'>, topicNumber: number): number {
  return countAt(tables, keyOfTopic(topicNumber));
}

export function rewindPulls(tables: Tables, topicNumber: number): void {
  const key = keyOfTopic(topicNumber);
  tables.of(pullRewinds).put({ ...key, count: countAt(tables, key) + 1 });
}

export function awaitsRewind(tables: Pick<Tables, 'of'>, key: Key): boolean {
  const count = countAt(tables, keyOfTopic(key.topicNumber));
  return count > 0 && countAt(tables, key) < count;
}

/** Called when a member has reached its rewind offset, or when pulling of the queue begins. */
export function endRewind(tables: Tables, key: Key): void {
  if (!awaitsRewind(tables, key)) return;
  tables.of(pullRewinds).put({ ...key, count: countAt(tables, keyOfTopic(key.topicNumber)) });
}
