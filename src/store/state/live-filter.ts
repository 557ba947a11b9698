/**
 * Tells live rows from dead ones. Rows of deleted topics and of expired messages are removed
 * in the background, at each replica's own pace: two sound replicas differ in them.
 */

import { TABLES } from './features/table-forms.ts';
import { readInvertedU64Key, readU32Key, TABLE, tableOf } from './kv/key-codec.ts';
import type { KvKey, KvRow, KvView } from './kv/kv-store.ts';
import { RowReader } from './kv/row-codec.ts';
import { decodeMeta } from './meta-row.ts';
import { tableRows, visitWindowIds } from './snapshot/live-rows.ts';
import { CLUSTER_ROWS } from './tables/define-table.ts';
import { hashRuns } from './tables/messages/hash-runs.ts';
import { outcomeOffset } from './tables/messages/key-index.ts';
import {
  decodeMessageListMeta,
  MESSAGE_LIST_UNITS_PER_CHUNK,
} from './tables/messages/message-list.ts';
import { isWholePrintRow, oncePrints } from './tables/messages/once-keys.ts';
import { UNITS_PER_CHUNK } from './tables/messages/queue-unit.ts';
import { decodeTopic } from './tables/topics/topic-table.ts';

export type IsLive = (row: KvRow) => boolean;

const PLACE_SIZE_BYTES = 8;
const TOPIC_NUMBER_SIZE_BYTES = 4;
/** Size of the topic number and queue id in the keys of a queue's range and chunks. */
const QUEUE_NAME_SIZE_BYTES = 8;
const QUEUE_CHUNK_NUMBER_AT = TABLE.queueChunk.length + QUEUE_NAME_SIZE_BYTES + 4;
const MESSAGE_LIST_CHUNK_NUMBER_AT = TABLE.messageListChunk.length + 4;

/**
 * The view must be a trusted one, and its filter also serves the view that is compared with it:
 * a row that rotted must not declare others dead. Rows of topics that never existed are wrong, not dead.
 */
export function liveFilterOf(view: KvView): IsLive {
  const metaRow = view.get(TABLE.meta);
  const meta = metaRow === null ? null : decodeMeta(metaRow);
  if (meta === null || 'foreignVersion' in meta) return () => true;
  const { offset: logStartOffset } = meta.logStart;
  const topics = new Set<number>();
  for (const { value } of tableRows(view, TABLE.topic)) topics.add(decodeTopic(value).number);
  // These two are read only when a row needs them, because most slices of a comparison have no such row.
  let remembered: ReadonlySet<KvKey | undefined> | undefined;
  let firstChunks: ReadonlyMap<KvKey, number> | undefined;
  const messageList = view.get(TABLE.messageListMeta);
  const firstMessage = messageList === null ? 0 : decodeMessageListMeta(messageList).first;
  const firstMessageListChunk = firstMessageListChunkOf(view, firstMessage);
  return ({ key, value }) => {
    const table = tableOf(key);
    const isNumberLive = (at: number): boolean => {
      const number = readU32Key(key, at);
      return topics.has(number) || number >= meta.nextTopicNumber;
    };
    const isOfTopic = (): boolean => isNumberLive(table.length);
    switch (table) {
      case TABLE.purge:
      case TABLE.trim:
      // Rows mix live and dead entries; rederive.ts compares the live ones.
      case hashRuns.prefix:
        return false;
      case TABLE.key: {
        const offset = readInvertedU64Key(key, key.length - PLACE_SIZE_BYTES);
        // An impossible offset is damage, so the row counts as live and is compared.
        return (offset < 0 || offset >= logStartOffset) && isOfTopic();
      }
      case TABLE.uniqueKey:
        if (outcomeOffset(value) >= logStartOffset) return isOfTopic();
        remembered ??= new Set(Array.from(visitWindowIds(view, topics), (row) => row?.key));
        return remembered.has(key) && isOfTopic();
      case TABLE.queueChunk: {
        firstChunks ??= firstChunksOf(view);
        const first = firstChunks.get(key.slice(1, 1 + QUEUE_NAME_SIZE_BYTES)) ?? Infinity;
        return readU32Key(key, QUEUE_CHUNK_NUMBER_AT) >= first && isOfTopic();
      }
      case TABLE.messageListChunk:
        return readU32Key(key, MESSAGE_LIST_CHUNK_NUMBER_AT) >= firstMessageListChunk;
      case oncePrints.prefix:
        return isWholePrintRow(key, firstMessage);
      default: {
        const { since = 0, topicAt = null } = TABLES.of(key) ?? {};
        if (topicAt === 'last') return isNumberLive(key.length - TOPIC_NUMBER_SIZE_BYTES);
        if (topicAt === null || isOfTopic()) return true;
        // An older table may have lost its row in a snapshot.
        const isOfCluster = readU32Key(key, table.length) === CLUSTER_ROWS.topicNumber;
        return isOfCluster && since >= CLUSTER_ROWS.since;
      }
    }
  };
}

function firstChunksOf(view: KvView): ReadonlyMap<KvKey, number> {
  const firsts = new Map<KvKey, number>();
  for (const { key, value } of tableRows(view, TABLE.queueRange)) {
    firsts.set(key.slice(1), Math.floor(new RowReader(value).u64() / UNITS_PER_CHUNK));
  }
  return firsts;
}

function firstMessageListChunkOf(view: KvView, first: number): number {
  const window = view.get(TABLE.windowMeta);
  const head = window === null ? 0 : new RowReader(window).u64();
  return Math.floor(Math.min(first, head) / MESSAGE_LIST_UNITS_PER_CHUNK);
}
