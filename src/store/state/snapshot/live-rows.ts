/**
 * The rows that are state, and cannot be made again from the entries that the log still has: what a
 * snapshot carries. A function of the log alone: which rows of dead topics and messages have been
 * removed so far does not matter.
 */
import { assert } from '../../../base/assert.ts';
import { TABLES } from '../features/table-forms.ts';
import { prefixEnd, readU32Key, readU64Key, TABLE } from '../kv/key-codec.ts';
import type { KvRow, KvView } from '../kv/kv-store.ts';
import { RowReader } from '../kv/row-codec.ts';
import { SNAPSHOT_ROWS_PER_TURN } from '../limits.ts';
import { featureLevelIn } from '../tables/admin/admin-table.ts';
import { CLUSTER_ROWS, type TableSet } from '../tables/define-table.ts';
import { hashedFrom } from '../tables/messages/hash-runs.ts';
import { idKey, outcomeOffset } from '../tables/messages/key-index.ts';
import {
  decodeMessageListMeta,
  MESSAGE_LIST_UNITS_PER_CHUNK,
  type MessageListUnit,
  messageListChunkKey,
  messageListUnitsOf,
  unitPlaces,
} from '../tables/messages/message-list.ts';
import { decodeTopic } from '../tables/topics/topic-table.ts';

const TOPIC_NUMBER_SIZE_BYTES = 4;

/** Yields the rows table by table, and ids in the order of their messages. */
export function* liveRows(view: KvView, tables: TableSet = TABLES): Generator<KvRow> {
  for (const row of visitRows(view, tables)) if (row !== null) yield row;
}

/** Like `liveRows`, but yields null for every other row that it reads, so that the caller can pause in a long run of them. */
export function* visitRows(view: KvView, tables: TableSet): Generator<KvRow | null> {
  const liveTopics = new Set<number>();
  if (featureLevelIn(view) >= CLUSTER_ROWS.since) liveTopics.add(CLUSTER_ROWS.topicNumber);
  for (const { value } of tableRows(view, TABLE.topic)) {
    liveTopics.add(decodeTopic(value).number);
    yield null;
  }

  for (const { prefix, snapshot, topicAt } of tables.all) {
    if (snapshot !== 'state') continue;
    for (const row of tableRows(view, prefix)) {
      const { key } = row;
      const numberAt = topicAt === 'first' ? prefix.length : key.length - TOPIC_NUMBER_SIZE_BYTES;
      yield topicAt === null || liveTopics.has(readU32Key(key, numberAt)) ? row : null;
    }
  }
  yield* messageListBeforeLogStart(view, messageListBounds(view));
  yield* visitWindowIds(view, liveTopics);
}

/** The id rows of messages that have left the log but not the de-duplication window; null for each that has none. */
export function* visitWindowIds(
  view: KvView,
  liveTopics: ReadonlySet<number>,
): Generator<KvRow | null> {
  for (const unit of unhashedWindowUnits(view, messageListBounds(view))) {
    yield liveTopics.has(unit.topicNumber) ? idRowOf(view, unit) : null;
  }
}

/** null unless the message stands for its id. */
function idRowOf(view: KvView, { id, physicalOffset, topicNumber }: MessageListUnit): KvRow | null {
  if (id === null) return null;
  const key = idKey(topicNumber, id);
  const value = view.get(key);
  return value !== null && outcomeOffset(value) === physicalOffset ? { key, value } : null;
}

interface MessageListBounds {
  readonly first: number;
  readonly windowHead: number;
}

function messageListBounds(view: KvView): MessageListBounds {
  const meta = view.get(TABLE.messageListMeta);
  const windowMeta = view.get(TABLE.windowMeta);
  if (meta === null || windowMeta === null) return { first: 0, windowHead: 0 };
  const { first } = decodeMessageListMeta(meta);
  return { first, windowHead: new RowReader(windowMeta).u64() };
}

/** The message list entries of messages that have left the log: as far as the window reaches, in whole chunks. */
function* messageListBeforeLogStart(
  view: KvView,
  { first, windowHead }: MessageListBounds,
): Generator<KvRow> {
  const from = Math.floor(Math.min(first, windowHead) / MESSAGE_LIST_UNITS_PER_CHUNK);
  for (let number = from; number * MESSAGE_LIST_UNITS_PER_CHUNK < first; number++) {
    const key = messageListChunkKey(number);
    const chunk = messageListChunk(view, number);
    const unitCount = first - number * MESSAGE_LIST_UNITS_PER_CHUNK;
    const end = unitPlaces(chunk)[Math.min(unitCount, MESSAGE_LIST_UNITS_PER_CHUNK)];
    yield { key, value: chunk.subarray(0, end) };
  }
}

/** Messages of the window before the log start. Those in the hash index have no row for their id. */
function* unhashedWindowUnits(view: KvView, bounds: MessageListBounds): Generator<MessageListUnit> {
  const { windowHead } = bounds;
  const hashed = view.get(hashedFrom.prefix);
  const first = Math.min(
    bounds.first,
    hashed === null ? bounds.first : new RowReader(hashed).u64(),
  );
  if (first <= windowHead) return;
  for (const { key, value } of messageListBeforeLogStart(view, { first, windowHead })) {
    const number = readU64Key(key, TABLE.messageListChunk.length) * MESSAGE_LIST_UNITS_PER_CHUNK;
    yield* messageListUnitsOf(value).slice(Math.max(0, windowHead - number));
  }
}

function messageListChunk(view: KvView, number: number): Uint8Array {
  const chunk = view.get(messageListChunkKey(number));
  assert(chunk !== null, 'the message list covers the window', () => ({ number }));
  return chunk;
}

/** Reads in pages, so that no iteration stays open while the caller does something else. */
export function* tableRows(view: Pick<KvView, 'range'>, table: string): Generator<KvRow> {
  const end = prefixEnd(table);
  for (let from = table; ;) {
    const page: KvRow[] = [];
    for (const row of view.range(from, end)) {
      page.push(row);
      if (page.length === SNAPSHOT_ROWS_PER_TURN) break;
    }
    yield* page;
    const last = page.at(-1);
    if (last === undefined || page.length < SNAPSHOT_ROWS_PER_TURN) return;
    from = `${last.key}\x00`;
  }
}
