/** How far the queues of deleted topics had grown. No member can have a position beyond that from one of them. */
import { crc32 } from '../../../../base/crc32.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { ownSpans } from '../placement/own-spans.ts';

/** LOG. Bounds the table: most deleted topics never come back. A name displaces another one with its slot. */
const SLOT_COUNT = 16_384;

export const formerEnds = defineTable({
  prefix: numberedTable(58),
  name: 'ends of deleted topics',
  since: LEVEL_OF.formerEnds,
  topicAt: null,
  keyColumns: { slot: u32Column },
  /** `end` is the highest offset that clients saw in any topic of this name, from the one with `firstTopicNumber` on. */
  valueColumns: { topic: textColumn, firstTopicNumber: u32Column, end: u64Column },
});

export function slotOf(topic: string): { readonly slot: number } {
  return { slot: crc32(Buffer.from(topic)) % SLOT_COUNT };
}

/** Called before the topic is deleted. */
export function keepFormerEnd(tables: Tables, { config, number }: Topic): void {
  if (tables.admin.featureLevel < LEVEL_OF.formerEnds) return;
  const { queueCount, topic } = config;
  const row = tables.of(formerEnds).get(slotOf(topic));
  const known = row?.topic === topic ? row : { firstTopicNumber: number, end: 0 };
  const nextOf = (queueId: number) => tables.queues.range(number, queueId).next;
  let { end } = known;
  for (let queueId = 0; queueId < queueCount; queueId++) end = Math.max(end, nextOf(queueId));
  for (const span of tables.of(ownSpans).rows({ topicNumber: number })) {
    const count = Math.min(span.localEnd, nextOf(span.queueId)) - span.localFirst;
    end = Math.max(end, span.first + count);
  }
  const { firstTopicNumber } = known;
  tables.of(formerEnds).put({ ...slotOf(topic), topic, firstTopicNumber, end });
}
