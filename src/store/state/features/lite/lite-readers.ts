/**
 * The consumer groups that read a topic's lite topics in another broker group. If that one is lost and the lite topics
 * begin again here, lag and retention count these consumer groups at once, even while their consumers are stopped.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { liteHomeOf, topicOfLiteHome } from '../../../../protocol/reserved-topics.ts';
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { subscribe } from '../consumers/subscribed-topics.ts';
import { defineCommand } from '../define-command.ts';

export const liteReaders = defineTable({
  prefix: numberedTable(16),
  name: 'lite readers',
  since: LEVEL_OF.lostGroups,
  topicAt: null,
  /** `topic` is the parent topic. */
  keyColumns: { topic: textColumn, group: textColumn },
  valueColumns: {},
});

const liteReaderPutFormat = commandFormat(
  'liteReaderPut',
  153,
  { group: field(1, text), topic: field(2, text) },
  { since: LEVEL_OF.lostGroups },
);

export const liteReaderPut = defineCommand(liteReaderPutFormat, {
  summary: "records that a consumer group reads a topic's lite topics in another broker group",
  apply: (tables, { group, topic }): { readonly kind: 'liteReaderPut' } => {
    if (tables.groups.get(group) !== null && tables.topics.get(topic) !== null) {
      tables.of(liteReaders).put({ topic, group });
      subscribe(tables, { group, topic: liteHomeOf(topic), isBroadcasting: false });
    }
    return { kind: 'liteReaderPut' };
  },
  digest: (words) => words.u32(153),
});

/** Does nothing unless the new topic stores lite topics. */
export function subscribeLiteReaders(tables: Tables, created: string): void {
  const topic = topicOfLiteHome(created);
  if (topic === null) return;
  for (const { group } of [...tables.of(liteReaders).rows({ topic })])
    subscribe(tables, { group, topic: created, isBroadcasting: false });
}

export function forgetLiteReader(tables: Tables, group: string): void {
  const rows = tables.of(liteReaders);
  for (const row of [...rows.rows()]) if (row.group === group) rows.delete(row);
}
