/**
 * All messages of the log in their order: where each lies, and under which ids and keys it is indexed.
 * It answers what the other tables cannot: which rows belong to a stretch of the log. That is needed
 * when the stretch leaves the de-duplication window, or is deleted.
 *
 * Messages are numbered from 0 for ever. Store times are made monotonic here: the next leader's clock
 * may be behind.
 *
 * Invariant: bytes of a chunk never change once written, so a chunk may be committed while it is filled.
 */

import { assert, fail } from '../../../../base/assert.ts';
import { copyShort } from '../../../../base/byte-builder.ts';
import { readU64, viewOf, writeU64 } from '../../../../base/bytes.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { TABLE, u64Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { MESSAGE_LIST_CACHE_MAX } from '../../limits.ts';
import { type IndexTerms, termSizeBytesAt } from './index-terms.ts';

/** What the message list keeps of a message, beside its keys. The id is as `indexedKey` makes it. */
export interface MessageListUnit {
  readonly physicalOffset: PhysicalOffset;
  /** The highest store time up to this message. */
  readonly storeTimestampMs: number;
  readonly topicNumber: number;
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly id: string | null;
}

export interface MessageListHead extends Omit<MessageListUnit, 'id'> {
  readonly number: number;
}
export type MessageListPlace = Omit<MessageListUnit, 'id' | 'topicNumber'>;

const PHYSICAL_OFFSET_AT = 0; // u64
const STORE_TIMESTAMP_AT = PHYSICAL_OFFSET_AT + 8; // u64
const TOPIC_NUMBER_AT = STORE_TIMESTAMP_AT + 8; // u32
const QUEUE_ID_AT = TOPIC_NUMBER_AT + 4; // u32
const QUEUE_OFFSET_AT = QUEUE_ID_AT + 4; // u64
const HAS_ID_AT = QUEUE_OFFSET_AT + 8; // u8
const KEY_COUNT_AT = HAS_ID_AT + 1; // u16
const TEXTS_AT = KEY_COUNT_AT + 2; // id, then keys
const KEY_COUNT_MAX = 0xffff;

export const MESSAGE_LIST_UNITS_PER_CHUNK = 64;
const CHUNK_SIZE_BYTES_FIRST = 8 * 1024;
const META_SIZE_BYTES = 32;
const FIRST_SEARCH_STEP = 2 ** 52;

interface Chunk {
  readonly number: number;
  bytes: Uint8Array;
  view: DataView;
  /** The start of each unit, followed by the end of the last one. */
  readonly unitAt: number[];
}

export class MessageList {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  #next = 0;
  #newestStoreTimestampMs = 0;
  #first = 0;
  /** Highest store time of the messages before the first. */
  #floorStoreTimestampMs = 0;
  #tail: Chunk | null = null;
  readonly #chunks = new LruCache<number, Chunk>(MESSAGE_LIST_CACHE_MAX);
  #dirty = false;

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#overlay = overlay;
    this.#rows = rows;
    const meta = overlay.get(TABLE.messageListMeta);
    if (meta === null) return;
    const row = decodeMessageListMeta(meta);
    this.#next = row.next;
    this.#newestStoreTimestampMs = row.newestStoreTimestampMs;
    this.#first = row.first;
    this.#floorStoreTimestampMs = row.floorStoreTimestampMs;
  }

  /** Number of the next message. */
  get next(): number {
    return this.#next;
  }

  /** Number of the first message at or after the start of the log. */
  get first(): number {
    return this.#first;
  }

  get newestStoreTimestampMs(): number {
    return this.#newestStoreTimestampMs;
  }

  append(topicNumber: number, unit: MessageListPlace, terms: IndexTerms): void {
    const tail = this.#tailChunk();
    this.#newestStoreTimestampMs = Math.max(this.#newestStoreTimestampMs, unit.storeTimestampMs);
    writeUnit(tail, topicNumber, unit, terms, this.#newestStoreTimestampMs);
    this.#next++;
    this.#dirty = true;
    if (this.#next % MESSAGE_LIST_UNITS_PER_CHUNK === 0) this.#putTail(tail);
  }

  physicalOffset(number: number): PhysicalOffset {
    const { chunk, at } = this.#place(number);
    return PhysicalOffset(readU64(chunk.view, at + PHYSICAL_OFFSET_AT));
  }

  storeTimestampMs(number: number): number {
    const { chunk, at } = this.#place(number);
    return readU64(chunk.view, at + STORE_TIMESTAMP_AT);
  }

  /** @param terms receives the id and the keys */
  read(number: number, terms: IndexTerms): MessageListHead {
    const { chunk, at } = this.#place(number);
    const { view } = chunk;
    terms.load(
      view,
      at + TEXTS_AT,
      view.getUint8(at + HAS_ID_AT) === 1,
      view.getUint16(at + KEY_COUNT_AT),
    );
    return readHead(view, at, number);
  }

  /** Number of the first message of the log at or behind the offset; `next` when there is none. */
  numberAt(offset: PhysicalOffset): number {
    return this.#firstWhere((number) => this.physicalOffset(number) >= offset);
  }

  /** Number of the first message of the log that was stored after this time; `next` when there is none. */
  numberAfter(atMs: number): number {
    return this.#firstWhere((number) => this.storeTimestampMs(number) > atMs);
  }

  /** Brings the chunks of these messages into memory, on another thread. @throws ViewRevoked */
  warm(numbers: readonly number[]): Promise<void> {
    const chunks = new Set(numbers.map((each) => Math.floor(each / MESSAGE_LIST_UNITS_PER_CHUNK)));
    const isCold = (chunk: number) =>
      chunk !== this.#tail?.number && this.#chunks.get(chunk) === undefined;
    return this.#overlay.warm([...chunks].filter(isCold).map(messageListChunkKey));
  }

  /** Warms what `numberAt` and `numberAfter` read if their result is the first message that passes. @throws ViewRevoked */
  async warmSearch(passes: (number: number) => boolean): Promise<void> {
    for (let [count, step] = [0, FIRST_SEARCH_STEP]; step >= 1; step /= 2) {
      const number = count + step - 1;
      if (number >= this.#first && number < this.#next) await this.warm([number]);
      if (this.#fails(number, passes)) count += step;
    }
  }

  /** Store time of the first message at or after the offset, or of the newest message; null before any message. */
  storeTimeFrom(offset: PhysicalOffset): number | null {
    const number = this.numberAt(offset);
    if (number < this.#next) return this.storeTimestampMs(number);
    return this.#next === 0 ? null : this.#newestStoreTimestampMs;
  }

  /** Called when the start of the log moves to the offset. */
  advanceFirst(offset: PhysicalOffset): void {
    const first = this.numberAt(offset);
    if (first === this.#first) return;
    this.#floorStoreTimestampMs = this.storeTimestampMs(first - 1);
    this.#first = first;
    this.#dirty = true;
  }

  /** Puts what is only in memory into the overlay. Called before every flush. */
  writeDirty(): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const meta = this.#rows
      .begin(META_SIZE_BYTES)
      .u64(this.#next)
      .u64(this.#newestStoreTimestampMs)
      .u64(this.#first)
      .u64(this.#floorStoreTimestampMs)
      .finish();
    this.#overlay.put(TABLE.messageListMeta, meta);
    if (this.#next % MESSAGE_LIST_UNITS_PER_CHUNK !== 0) this.#putTail(this.#tailChunk());
  }

  /** Requires that all messages of the chunk are dead. */
  deleteChunk(chunkNumber: number): void {
    this.#overlay.delete(messageListChunkKey(chunkNumber));
  }

  /**
   * Resets the list to before the first message that the log still has, to append them all again.
   * @returns the values that the list must reach again
   */
  rewind(): { readonly next: number; readonly newestStoreTimestampMs: number } {
    const wanted = { next: this.#next, newestStoreTimestampMs: this.#newestStoreTimestampMs };
    assert(this.#tail === null, 'only a message list that was just opened is rewound');
    this.#next = this.#first;
    this.#newestStoreTimestampMs = this.#floorStoreTimestampMs;
    this.#dirty = wanted.next > 0;
    return wanted;
  }

  /** A binary search whose steps are powers of two, so that it reads the same chunks while the list grows. */
  #firstWhere(passes: (number: number) => boolean): number {
    let count = 0;
    for (let step = FIRST_SEARCH_STEP; step >= 1; step /= 2) {
      if (this.#fails(count + step - 1, passes)) count += step;
    }
    return count;
  }

  #fails(number: number, passes: (number: number) => boolean): boolean {
    return number < this.#first || (number < this.#next && !passes(number));
  }

  #putTail(tail: Chunk): void {
    const sizeBytes = tail.unitAt.at(-1) ?? 0;
    this.#overlay.put(messageListChunkKey(tail.number), tail.bytes.subarray(0, sizeBytes));
  }

  #place(number: number): { readonly chunk: Chunk; readonly at: number } {
    const chunk = this.#chunk(Math.floor(number / MESSAGE_LIST_UNITS_PER_CHUNK));
    const at = chunk.unitAt[number % MESSAGE_LIST_UNITS_PER_CHUNK];
    if (!(number < this.#next && at !== undefined)) {
      fail('a message before the next is known', { number, next: this.#next });
    }
    return { chunk, at };
  }

  #chunk(number: number): Chunk {
    if (this.#tail?.number === number) return this.#tail;
    const cached = this.#chunks.get(number);
    if (cached !== undefined) return cached;
    const chunk = this.#load(number);
    this.#chunks.set(number, chunk);
    return chunk;
  }

  #tailChunk(): Chunk {
    const number = Math.floor(this.#next / MESSAGE_LIST_UNITS_PER_CHUNK);
    if (this.#tail?.number === number) return this.#tail;
    if (this.#tail !== null) this.#chunks.set(this.#tail.number, this.#tail);
    this.#tail = emptyChunk(number);
    if (this.#next % MESSAGE_LIST_UNITS_PER_CHUNK === 0) return this.#tail;
    // The stored bytes are copied, because appends need a buffer of their own.
    const { bytes, unitAt } = this.#load(number);
    makeRoom(this.#tail, 0, bytes.length);
    this.#tail.bytes.set(bytes);
    this.#tail.unitAt.push(...unitAt.slice(1));
    return this.#tail;
  }

  #load(number: number): Chunk {
    const bytes = this.#overlay.get(messageListChunkKey(number));
    if (bytes === null) return this.#overlay.failOnLostRow(`chunk ${number} of the message list`);
    return { number, bytes, view: viewOf(bytes), unitAt: unitPlaces(bytes) };
  }
}

export function decodeMessageListMeta(value: Uint8Array) {
  const row = new RowReader(value);
  const meta = {
    next: row.u64(),
    newestStoreTimestampMs: row.u64(),
    first: row.u64(),
    floorStoreTimestampMs: row.u64(),
  };
  row.end();
  return meta;
}

export function messageListChunkKey(chunkNumber: number): string {
  return TABLE.messageListChunk + u64Key(chunkNumber);
}

/** The start of each unit of a chunk, followed by the end of the last one. */
export function unitPlaces(chunk: Uint8Array): number[] {
  const view = viewOf(chunk);
  const places = [0];
  for (let at = 0; at < chunk.length; places.push(at)) {
    let textCount = view.getUint8(at + HAS_ID_AT) + view.getUint16(at + KEY_COUNT_AT);
    for (at += TEXTS_AT; textCount > 0; textCount--) {
      at += termSizeBytesAt(view, at);
    }
  }
  assert(places.at(-1) === chunk.length, 'a chunk ends with a unit');
  return places;
}

/** The units of a chunk's row, in order. */
export function messageListUnitsOf(row: Uint8Array): readonly MessageListUnit[] {
  const bytes = Buffer.from(row.buffer, row.byteOffset, row.length);
  const view = viewOf(row);
  return unitPlaces(row)
    .slice(0, -1)
    .map((at, number) => readUnit({ bytes, view }, at, number));
}

function emptyChunk(number: number): Chunk {
  const bytes = Buffer.allocUnsafeSlow(CHUNK_SIZE_BYTES_FIRST);
  return { number, bytes, view: viewOf(bytes), unitAt: [0] };
}

function writeUnit(
  chunk: Chunk,
  topicNumber: number,
  unit: MessageListPlace,
  { encoded, idSizeBytes, keyCount }: IndexTerms,
  storeTimestampMs: number,
): void {
  assert(keyCount <= KEY_COUNT_MAX, 'keys fit their count');
  const sizeBytes = TEXTS_AT + encoded.length;
  const at = chunk.unitAt.at(-1) ?? 0;
  makeRoom(chunk, at, sizeBytes);
  const { view } = chunk;
  writeU64(view, at + PHYSICAL_OFFSET_AT, unit.physicalOffset);
  writeU64(view, at + STORE_TIMESTAMP_AT, storeTimestampMs);
  view.setUint32(at + TOPIC_NUMBER_AT, topicNumber);
  view.setUint32(at + QUEUE_ID_AT, unit.queueId);
  writeU64(view, at + QUEUE_OFFSET_AT, unit.queueOffset);
  view.setUint8(at + HAS_ID_AT, idSizeBytes === 0 ? 0 : 1);
  view.setUint16(at + KEY_COUNT_AT, keyCount);
  copyShort(encoded.view, 0, view, at + TEXTS_AT, encoded.length);
  chunk.unitAt.push(at + sizeBytes);
}

/** Leaves the old buffer unchanged, because a commit may still be reading it. */
function makeRoom(chunk: Chunk, usedBytes: number, sizeBytes: number): void {
  if (usedBytes + sizeBytes <= chunk.bytes.length) return;
  const larger = Buffer.allocUnsafeSlow(2 * (usedBytes + sizeBytes));
  larger.set(chunk.bytes.subarray(0, usedBytes));
  chunk.bytes = larger;
  chunk.view = viewOf(larger);
}

function readUnit(
  { bytes, view }: { readonly bytes: Buffer; readonly view: DataView },
  at: number,
  number: number,
): MessageListUnit {
  const idAt = at + TEXTS_AT;
  const hasId = view.getUint8(at + HAS_ID_AT) === 1;
  const id = hasId ? bytes.toString('latin1', idAt, idAt + termSizeBytesAt(view, idAt)) : null;
  return Object.assign(readHead(view, at, number), { id });
}

function readHead(view: DataView, at: number, number: number): MessageListHead {
  return {
    number,
    physicalOffset: PhysicalOffset(readU64(view, at + PHYSICAL_OFFSET_AT)),
    storeTimestampMs: readU64(view, at + STORE_TIMESTAMP_AT),
    topicNumber: view.getUint32(at + TOPIC_NUMBER_AT),
    queueId: view.getUint32(at + QUEUE_ID_AT),
    queueOffset: QueueOffset(readU64(view, at + QUEUE_OFFSET_AT)),
  };
}
