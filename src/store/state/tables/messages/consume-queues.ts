/**
 * The consume queues: where the n-th message of a queue lies in the log. Units are kept in chunks; the
 * last chunk of a queue is filled in memory and written with every flush.
 *
 * Invariants: the next offset of a queue equals the number of units ever appended (density); a byte of
 * a chunk never changes once its unit is appended, so a chunk may be committed while it is filled; units
 * below the first offset are zeros, in a chunk that has others too.
 */
import { fail } from '../../../../base/assert.ts';
import { viewOf } from '../../../../base/bytes.ts';
import { firstWhere } from '../../../../base/first-where.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import {
  advance,
  type LocalOffset,
  type PhysicalOffset,
  QueueOffset,
} from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import { prefixEnd, readU32Key, TABLE, u32Key, u64Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { CHUNK_CACHE_MAX, HOT_TAILS_MAX } from '../../limits.ts';
import type { QueueUnit } from '../values.ts';
import {
  QUEUE_CHUNK_SIZE_BYTES,
  QUEUE_UNIT_SIZE_BYTES,
  readOrderKey,
  readQueueUnit,
  UNITS_PER_CHUNK,
  writeQueueUnit,
} from './queue-unit.ts';

/** A queue whose first offset has moved. */
export interface AdvancedQueue {
  readonly queueId: number;
  readonly min: QueueOffset;
  /** How many messages the queue lost. */
  readonly messageCount: number;
}

export interface QueueRange {
  readonly min: LocalOffset;
  readonly next: LocalOffset;
}

/** The queues of a topic with from <= id < to. */
export interface QueueIds {
  readonly from: number;
  readonly to: number;
}

/** The last, unfinished chunk of a queue. */
interface Tail {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

interface QueueName {
  readonly topicNumber: number;
  readonly queueId: number;
}

/** A queue that ends before its expected offset. */
export interface QueueShortage extends QueueName {
  readonly next: QueueOffset;
  readonly wanted: QueueOffset;
}

interface Queue extends QueueName {
  min: QueueOffset;
  next: QueueOffset;
  /** Physical offset of the first message, or 0 if not known. Retention passes the queue without a read if it loses nothing. */
  firstPhysicalOffset: number;
  /** null when not in memory, or when the last chunk is full. */
  tail: Tail | null;
  /** The key of the stored chunk that was read last: readers ask for each of its units in turn. */
  lastRead: { readonly chunkNumber: number; readonly key: string } | null;
  /** Whether the last chunk has changed since the last flush. */
  dirty: boolean;
}

const EMPTY_RANGE: QueueRange = { min: QueueOffset(0), next: QueueOffset(0) };
const RANGE_ROW_SIZE_BYTES = 16;
const TOPIC_NUMBER_AT = TABLE.queueRange.length;
const QUEUE_ID_AT = TOPIC_NUMBER_AT + 4;

export class ConsumeQueues {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  /** The queues that ever had a message, by topic number, then queue id. */
  readonly #topics = new Map<number, Map<number, Queue>>();
  /** For each topic number, a physical offset before which the topic has no message. New messages lie after it. */
  readonly #keptFrom = new Map<number, number>();
  readonly #dirty = new Set<Queue>();
  readonly #readChunks = new LruCache<string, Uint8Array>(CHUNK_CACHE_MAX);
  readonly #hotTails = new Set<Queue>();

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#overlay = overlay;
    this.#rows = rows;
    for (const { key, value } of overlay.range(TABLE.queueRange, prefixEnd(TABLE.queueRange))) {
      const row = new RowReader(value);
      const topicNumber = readU32Key(key, TOPIC_NUMBER_AT);
      const queue = this.#createQueue(topicNumber, readU32Key(key, QUEUE_ID_AT));
      queue.min = QueueOffset(row.u64());
      queue.next = QueueOffset(row.u64());
      row.end();
    }
  }

  range(topicNumber: number, queueId: number): QueueRange {
    const queue = this.#topics.get(topicNumber)?.get(queueId);
    return queue === undefined ? EMPTY_RANGE : { min: queue.min, next: queue.next };
  }

  unit(topicNumber: number, queueId: number, at: QueueOffset): QueueUnit | null {
    const chunk = this.#chunkWith(topicNumber, queueId, at);
    return chunk === null ? null : readQueueUnit(chunk, unitPlace(at));
  }

  /** Brings the page of a unit into memory, on another thread. @throws ViewRevoked */
  async warm(topicNumber: number, queueId: number, at: QueueOffset): Promise<void> {
    const queue = this.#topics.get(topicNumber)?.get(queueId);
    if (queue) await this.#overlay.warm([chunkKey(queue, Math.floor(at / UNITS_PER_CHUNK))]);
  }

  /** Whether the queue has a message before the physical offset. Mostly needs no read. */
  hasBefore(topicNumber: number, queueId: number, physicalOffset: number): boolean {
    if ((this.#keptFrom.get(topicNumber) ?? 0) >= physicalOffset) return false;
    const queue = this.#topics.get(topicNumber)?.get(queueId);
    if (queue === undefined || queue.min === queue.next) return false;
    queue.firstPhysicalOffset ||= this.unit(topicNumber, queueId, queue.min)?.physicalOffset ?? 0;
    return queue.firstPhysicalOffset < physicalOffset;
  }

  /** Reads only the order key; 0 if the message has none or does not exist. */
  orderKey(topicNumber: number, queueId: number, at: QueueOffset): number {
    const chunk = this.#chunkWith(topicNumber, queueId, at);
    return chunk === null ? NO_ORDER : readOrderKey(chunk, unitPlace(at));
  }

  append(topicNumber: number, queueId: number, at: QueueOffset, unit: QueueUnit): void {
    const queue =
      this.#topics.get(topicNumber)?.get(queueId) ?? this.#createQueue(topicNumber, queueId);
    if (at !== queue.next) {
      fail('a queue has no gap and no double', { topicNumber, queueId, at, next: queue.next });
    }
    if (at === queue.min) queue.firstPhysicalOffset = unit.physicalOffset;
    const tail = this.#tailOf(queue);
    const unitNumber = at % UNITS_PER_CHUNK;
    writeQueueUnit(tail.view, unitNumber * QUEUE_UNIT_SIZE_BYTES, unit);
    queue.next = advance(queue.next, 1);
    if (unitNumber === UNITS_PER_CHUNK - 1) {
      this.#overlay.put(chunkKey(queue, Math.floor(at / UNITS_PER_CHUNK)), tail.bytes);
      this.#forgetTail(queue);
    }
    this.#markDirty(queue);
  }

  /** `writeDirty` puts two rows for each of these queues: its range and its last chunk. */
  get dirtyCount(): number {
    return this.#dirty.size;
  }

  /**
   * Puts what is only in memory into the overlay. Called before every flush.
   * @param tailsMax with more last chunks in memory than this, all are released
   */
  writeDirty(tailsMax = HOT_TAILS_MAX): void {
    for (const queue of this.#dirty) this.#write(queue);
    this.#dirty.clear();
    if (this.#hotTails.size <= tailsMax) return;
    for (const queue of this.#hotTails) queue.tail = null;
    this.#hotTails.clear();
  }

  /**
   * Forgets the queues of a deleted topic. Their rows are written first: how many rows there are to
   * purge must not depend on when this replica flushed.
   */
  drop(topicNumber: number): void {
    for (const queue of this.#topics.get(topicNumber)?.values() ?? []) {
      if (this.#dirty.delete(queue)) this.#write(queue);
      this.#forgetTail(queue);
    }
    this.#topics.delete(topicNumber);
    this.#keptFrom.delete(topicNumber);
  }

  /**
   * Messages of the topic before the offset are gone. The rows of their chunks are dead from here on;
   * {@link removeChunkEndingWith} takes them.
   */
  advanceMin(
    topicNumber: number,
    logStart: PhysicalOffset,
    ids?: QueueIds,
  ): readonly AdvancedQueue[] {
    if ((this.#keptFrom.get(topicNumber) ?? 0) >= logStart) return [];
    const advanced: AdvancedQueue[] = [];
    let keptFrom = Number.POSITIVE_INFINITY;
    for (const queue of this.#topics.get(topicNumber)?.values() ?? []) {
      const { queueId, min } = queue;
      const isChosen = ids === undefined || (queueId >= ids.from && queueId < ids.to);
      if (isChosen && queue.firstPhysicalOffset < logStart) this.#advance(queue, logStart);
      if (queue.min > min)
        advanced.push({ queueId, min: queue.min, messageCount: queue.min - min });
      if (queue.min < queue.next) keptFrom = Math.min(keptFrom, queue.firstPhysicalOffset);
    }
    if (Number.isFinite(keptFrom)) this.#keptFrom.set(topicNumber, keptFrom);
    return advanced;
  }

  /** Like `advanceMin`, for one queue. */
  advanceQueue(topicNumber: number, queueId: number, logStart: PhysicalOffset): void {
    const queue = this.#topics.get(topicNumber)?.get(queueId);
    if (queue !== undefined) this.#advance(queue, logStart);
  }

  /** Removes the chunk of a dead message, if the message is the last one in it. */
  removeChunkEndingWith(unit: QueueName & { readonly queueOffset: QueueOffset }): void {
    if (unit.queueOffset % UNITS_PER_CHUNK !== UNITS_PER_CHUNK - 1) return;
    this.#overlay.delete(chunkKey(unit, Math.floor(unit.queueOffset / UNITS_PER_CHUNK)));
  }

  /**
   * Resets every queue to its first offset, to append all units again.
   * @returns which queues are not where they were before
   */
  rewind(): () => readonly QueueShortage[] {
    const wanted = new Map<Queue, QueueOffset>();
    for (const queues of this.#topics.values()) {
      for (const queue of queues.values()) {
        wanted.set(queue, queue.next);
        queue.next = queue.min;
        if (queue.next % UNITS_PER_CHUNK > 0) this.#setTail(queue, emptyTail());
        this.#markDirty(queue);
      }
    }
    return () => {
      const shortages: QueueShortage[] = [];
      for (const queues of this.#topics.values()) {
        for (const queue of queues.values()) {
          // A queue that did not exist before must stay empty.
          const end = wanted.get(queue) ?? QueueOffset(0);
          const { topicNumber, queueId, next } = queue;
          if (end !== next) shortages.push({ topicNumber, queueId, next, wanted: end });
        }
      }
      return shortages;
    };
  }

  #chunkWith(topicNumber: number, queueId: number, at: QueueOffset): Uint8Array | null {
    const queue = this.#topics.get(topicNumber)?.get(queueId);
    if (queue === undefined || at < queue.min || at >= queue.next) return null;
    const chunkNumber = Math.floor(at / UNITS_PER_CHUNK);
    const isLast = chunkNumber === Math.floor(queue.next / UNITS_PER_CHUNK);
    // A read does not load the tail: only a flush releases tails, and an idle broker would keep those of all queues.
    return isLast && queue.tail !== null ? queue.tail.bytes : this.#storedChunk(queue, chunkNumber);
  }

  #advance(queue: Queue, logStart: PhysicalOffset): void {
    const offsetOf = (at: number) =>
      this.unit(queue.topicNumber, queue.queueId, QueueOffset(at))?.physicalOffset ?? 0;
    const min = QueueOffset(firstWhere(queue.min, queue.next, (at) => offsetOf(at) >= logStart));
    queue.firstPhysicalOffset = offsetOf(min);
    if (min > queue.min) this.#setMin(queue, min);
  }

  #setMin(queue: Queue, min: QueueOffset): void {
    queue.min = min;
    this.#writeRange(queue);
    const goneBytes = (min % UNITS_PER_CHUNK) * QUEUE_UNIT_SIZE_BYTES;
    if (goneBytes === 0) return;
    const chunkNumber = Math.floor(min / UNITS_PER_CHUNK);
    // The chunk is copied, because a commit may still be reading the old bytes.
    if (chunkNumber === Math.floor(queue.next / UNITS_PER_CHUNK)) {
      const bytes = this.#tailOf(queue).bytes.slice().fill(0, 0, goneBytes);
      this.#setTail(queue, { bytes, view: viewOf(bytes) });
      this.#markDirty(queue);
      return;
    }
    const bytes = this.#storedChunk(queue, chunkNumber).slice().fill(0, 0, goneBytes);
    const key = chunkKey(queue, chunkNumber);
    this.#overlay.put(key, bytes);
    this.#readChunks.set(key, bytes);
  }

  #markDirty(queue: Queue): void {
    if (queue.dirty) return;
    queue.dirty = true;
    this.#dirty.add(queue);
  }

  #setTail(queue: Queue, tail: Tail): Tail {
    queue.tail = tail;
    this.#hotTails.add(queue);
    return tail;
  }

  #createQueue(topicNumber: number, queueId: number): Queue {
    const queue: Queue = {
      topicNumber,
      queueId,
      ...EMPTY_RANGE,
      firstPhysicalOffset: 0,
      tail: null,
      lastRead: null,
      dirty: false,
    };
    const queues = this.#topics.get(topicNumber) ?? new Map<number, Queue>();
    queues.set(queueId, queue);
    this.#topics.set(topicNumber, queues);
    return queue;
  }

  #writeRange(queue: Queue): void {
    const range = this.#rows.begin(RANGE_ROW_SIZE_BYTES).u64(queue.min).u64(queue.next).finish();
    this.#overlay.put(rangeKey(queue), range);
  }

  #write(queue: Queue): void {
    queue.dirty = false;
    this.#writeRange(queue);
    const unitCount = queue.next % UNITS_PER_CHUNK;
    if (unitCount === 0) return;
    const tail = this.#tailOf(queue);
    const written = tail.bytes.subarray(0, unitCount * QUEUE_UNIT_SIZE_BYTES);
    this.#overlay.put(chunkKey(queue, Math.floor(queue.next / UNITS_PER_CHUNK)), written);
  }

  #tailOf(queue: Queue): Tail {
    if (queue.tail !== null) return queue.tail;
    const tail = emptyTail();
    const unitCount = queue.next % UNITS_PER_CHUNK;
    if (unitCount > 0) {
      const stored = this.#overlay.get(chunkKey(queue, Math.floor(queue.next / UNITS_PER_CHUNK)));
      if (stored?.length !== unitCount * QUEUE_UNIT_SIZE_BYTES)
        return this.#overlay.failOnLostRow('the last chunk of a queue');
      tail.bytes.set(stored);
    }
    return this.#setTail(queue, tail);
  }

  #forgetTail(queue: Queue): void {
    queue.tail = null;
    this.#hotTails.delete(queue);
  }

  #storedChunk(queue: Queue, chunkNumber: number): Uint8Array {
    if (queue.lastRead?.chunkNumber !== chunkNumber) {
      queue.lastRead = { chunkNumber, key: chunkKey(queue, chunkNumber) };
    }
    const { key } = queue.lastRead;
    const unitCount = Math.min(UNITS_PER_CHUNK, queue.next - chunkNumber * UNITS_PER_CHUNK);
    const sizeBytes = unitCount * QUEUE_UNIT_SIZE_BYTES;
    const cached = this.#readChunks.get(key);
    // A shorter cached chunk was read before the last append.
    if (cached?.length === sizeBytes) return cached;
    const chunk = this.#overlay.get(key);
    if (chunk?.length !== sizeBytes) return this.#overlay.failOnLostRow('a chunk of a queue');
    this.#readChunks.set(key, chunk);
    return chunk;
  }
}

/** Byte offset of the unit in its chunk. */
function unitPlace(at: QueueOffset): number {
  return (at % UNITS_PER_CHUNK) * QUEUE_UNIT_SIZE_BYTES;
}

/** A buffer of its own size, never pooled: its bytes are committed while it is being filled. */
function emptyTail(): Tail {
  const bytes = new Uint8Array(QUEUE_CHUNK_SIZE_BYTES);
  return { bytes, view: viewOf(bytes) };
}

function rangeKey(queue: QueueName): string {
  return TABLE.queueRange + u32Key(queue.topicNumber) + u32Key(queue.queueId);
}

function chunkKey(queue: QueueName, chunkNumber: number): string {
  return TABLE.queueChunk + u32Key(queue.topicNumber) + u32Key(queue.queueId) + u64Key(chunkNumber);
}
