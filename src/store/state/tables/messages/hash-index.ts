/**
 * Finds message list numbers by the hash of an id or key, as RocketMQ's IndexFile does. A row per key would change a random
 * page of the database for each message; here a block of messages is written at once, and removed at once.
 *
 * The newest block is in memory and is rebuilt from the message list after a start. Full blocks are runs of level 0. Older
 * runs merge into larger ones, a bucket at a time, so that a lookup reads a few dozen rows however long the log is.
 *
 * Invariant: an entry of a full block is in exactly one row. If a run lacks the row of a bucket, the runs below have it.
 */
import { ByteBuilder, copyShort } from '../../../../base/byte-builder.ts';
import { viewOf } from '../../../../base/bytes.ts';
import type { KvKey } from '../../kv/kv-store.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { TRIMMED_RUN_ROWS_PER_ENTRY } from '../../limits.ts';
import { RowTable } from '../row-table.ts';
import {
  bucketOf,
  ENTRY_SIZE_BYTES,
  hashedFrom,
  LIST_FLAG,
  LIST_LEVEL,
  MESSAGE_AT,
  RUN_SHAPE,
  type RunShape,
  runRowKey,
  runSizeOf,
  termHash,
} from './hash-runs.ts';
import { HashTail } from './hash-tail.ts';
import { IndexTerms, termSizeBytesAt } from './index-terms.ts';
import { MESSAGE_LIST_UNITS_PER_CHUNK, type MessageList } from './message-list.ts';

/** A row without entries. It says that the bucket is merged. */
const EMPTY_ROW = Uint8Array.of(0);
/** Counts entries by the low bits of their hash. */
const tally = new Uint32Array(1024);

/** Message numbers, and what is read next: `RUNS`, or the key of a frequent hash's list. */
type Walk = Generator<number | KvKey, void>;
/** The hash's rows in all runs. */
const RUNS: KvKey = '';

export class HashIndex {
  readonly #overlay: Overlay;
  readonly #messageList: MessageList;
  readonly #shape: RunShape;
  readonly #fromRow: RowTable<typeof hashedFrom.keyColumns, typeof hashedFrom.valueColumns>;
  readonly #blockSize: number;
  #from: number;
  /** null until it is needed. */
  #tail: HashTail | null = null;
  /** Runs that end at or before this block have no rows. */
  #trimmedBlocks = 0;
  /** The key at which trimming continues, by level. A range from the start would pass all rows whose removal is not committed. */
  readonly #trimFrom = new Map<number, string>();

  constructor(overlay: Overlay, rows: RowWriter, messageList: MessageList, shape = RUN_SHAPE) {
    this.#overlay = overlay;
    this.#messageList = messageList;
    this.#shape = shape;
    this.#blockSize = runSizeOf(shape, 0);
    this.#fromRow = new RowTable(hashedFrom, overlay, rows);
    this.#from = this.#fromRow.get({})?.number ?? Number.POSITIVE_INFINITY;
  }

  /** Number of the first message that is indexed here; infinite before there is one. */
  get from(): number {
    return this.#from;
  }

  /** Indexes the next message and all after it. Idempotent. */
  begin(): void {
    if (this.#from <= this.#messageList.next) return;
    this.#from = this.#messageList.next;
    this.#fromRow.put({ number: this.#from });
  }

  /** Call this after each append to the message list. */
  follow(topicNumber: number, terms: IndexTerms): void {
    const { next } = this.#messageList;
    if (next <= this.#from) return;
    const tail = this.#tailBefore(next - 1);
    this.#add(tail, next - 1, topicNumber, terms);
    if (next % this.#blockSize === 0) this.#seal(tail, next / this.#blockSize - 1);
    const { blockBits, bucketBits, fanOutBits } = this.#shape;
    const mergePeriod = 1 << (blockBits + fanOutBits - bucketBits);
    if (next % mergePeriod === 0) this.#mergeDue(next, mergePeriod);
  }

  /** Live messages that have a term with the hash, newest first. Other terms can have it too. */
  *numbersOf(hash: number, before = Number.POSITIVE_INFINITY): Generator<number> {
    for (const each of this.#numbersNear(hash, before)) {
      if (typeof each === 'number' && each < before) yield each;
    }
  }

  /** Brings the rows behind the first results of `numbersOf` into memory, on another thread. @throws ViewRevoked */
  async warm(hash: number, countMax: number, before = Number.POSITIVE_INFINITY): Promise<void> {
    if (this.#messageList.next <= this.#from) return;
    if (this.#tail === null) await this.#warmTail();
    const warmed = new Set<KvKey>();
    const numbers: number[] = [];
    // Rows change during a wait, so the walk starts again after each.
    for (let walk = this.#numbersNear(hash, before); numbers.length < countMax;) {
      const { done, value } = walk.next();
      if (done) break;
      const end = numbers.at(-1) ?? before;
      if (typeof value === 'number') {
        if (value < end) numbers.push(value);
      } else if (!warmed.has(value)) {
        warmed.add(value);
        await (value === RUNS ? this.#warmRuns(hash) : this.#overlay.warm([value]));
        walk = this.#numbersNear(hash, end);
      }
    }
    await this.#messageList.warm(numbers);
  }

  #warmTail(): Promise<void> {
    const { next } = this.#messageList;
    const numbers: number[] = [];
    for (let at = this.#sealedEnd; at < next; at += MESSAGE_LIST_UNITS_PER_CHUNK) numbers.push(at);
    return this.#messageList.warm(numbers);
  }

  async #warmRuns(hash: number): Promise<void> {
    const shape = this.#shape;
    let ranges = [{ from: this.#floor, to: this.#sealedEnd }];
    for (let level = shape.topLevel; level >= 0; level--) {
      const size = runSizeOf(shape, level);
      const runs = ranges.flatMap(({ from, to }) => {
        const first = Math.floor(from / size);
        return Array.from({ length: Math.ceil(to / size) - first }, (_, at) => ({
          key: runRowKey(level, first + at, bucketOf(shape, level, hash)),
          from: Math.max(from, (first + at) * size),
          to: Math.min(to, (first + at + 1) * size),
        }));
      });
      await this.#overlay.warm(runs.map(({ key }) => key));
      if (level > 0) ranges = runs.filter(({ key }) => this.#overlay.get(key) === null);
    }
  }

  /** Skips the runs that begin at or after `before`. */
  *#numbersNear(hash: number, before: number): Walk {
    const { next } = this.#messageList;
    if (next <= this.#from) return;
    const shape = this.#shape;
    const sealedEnd = this.#sealedEnd;
    for (const message of this.#tailBefore(next).messagesOf(hash))
      if (sealedEnd + message >= this.#floor) yield sealedEnd + message;
    yield RUNS;
    const size = runSizeOf(shape, shape.topLevel);
    for (let run = Math.floor(next / size); (run + 1) * size > this.#floor; run--) {
      yield* this.#numbersIn(shape.topLevel, run, hash, Math.min(sealedEnd, before));
    }
  }

  /** Removes a bounded number of rows whose messages are all before the start of the log. */
  trim(): void {
    const { first } = this.#messageList;
    const deadBlocks = Math.floor(first / this.#blockSize);
    if (deadBlocks === this.#trimmedBlocks) return;
    const keys: string[] = [];
    const levels = Array.from({ length: this.#shape.topLevel + 1 }, (_, level) => level);
    for (const level of [...levels, LIST_LEVEL]) {
      const liveRun = Math.floor(first / runSizeOf(this.#shape, level));
      const from = this.#trimFrom.get(level) ?? runRowKey(level, 0, 0);
      for (const row of this.#overlay.range(from, runRowKey(level, liveRun, 0))) {
        if (keys.length === TRIMMED_RUN_ROWS_PER_ENTRY) break;
        keys.push(row.key);
        this.#trimFrom.set(level, row.key);
      }
    }
    for (const key of keys) this.#overlay.delete(key);
    if (keys.length < TRIMMED_RUN_ROWS_PER_ENTRY) this.#trimmedBlocks = deadBlocks;
  }

  /** Number of the first message that a lookup may return. */
  get #floor(): number {
    return Math.max(this.#from, this.#messageList.first);
  }

  get #sealedEnd(): number {
    const { next } = this.#messageList;
    return next - (next % this.#blockSize);
  }

  #tailBefore(end: number): HashTail {
    if (this.#tail !== null) return this.#tail;
    this.#tail = new HashTail();
    const terms = new IndexTerms();
    for (
      let number = Math.max(this.#floor, end - (end % this.#blockSize));
      number < end;
      number++
    ) {
      this.#add(this.#tail, number, this.#messageList.read(number, terms).topicNumber, terms);
    }
    return this.#tail;
  }

  #add(tail: HashTail, number: number, topicNumber: number, terms: IndexTerms): void {
    const { view, length } = terms.encoded;
    const message = number % this.#blockSize;
    for (let at = 0; at < length; at += termSizeBytesAt(view, at)) {
      if (!terms.isHashed(at)) continue;
      const hash = termHash(topicNumber, view, at, termSizeBytesAt(view, at));
      tail.entries.u32(hash).u32(message);
    }
  }

  #seal(tail: HashTail, block: number): void {
    const row = new ByteBuilder();
    for (const [bucket, entries] of byBucket(tail.entries, this.#shape).entries()) {
      for (const [hash, list] of this.#moveRare(entries, row, block)) {
        if (list.length <= this.#shape.entriesPerHashMax * ENTRY_SIZE_BYTES) {
          row.copy(list.view, 0, list.length);
          continue;
        }
        this.#overlay.put(runRowKey(LIST_LEVEL, block, hash >>> 0), list.take());
        row.u32(hash).u32(LIST_FLAG);
      }
      if (row.length > 0) this.#overlay.put(runRowKey(0, block, bucket), row.take());
    }
    tail.clear();
  }

  /** Copies the live entries of rare hashes into the row. @returns the other live entries, by hash */
  #moveRare(view: DataView, row: ByteBuilder, block: number): ReadonlyMap<number, ByteBuilder> {
    const firstMessage = this.#floor - block * this.#blockSize;
    const length = view.byteLength;
    const mask = tally.length - 1;
    tally.fill(0);
    for (let at = 0; at < length; at += ENTRY_SIZE_BYTES) {
      if (view.getUint32(at + MESSAGE_AT) >= firstMessage) tally[view.getInt32(at) & mask]!++; // by the mask
    }
    const lists = new Map<number, ByteBuilder>();
    for (let at = 0; at < length; at += ENTRY_SIZE_BYTES) {
      if (view.getUint32(at + MESSAGE_AT) < firstMessage) continue;
      // The hash is read signed, because V8 would compile this loop for small integers, and start over at each larger one.
      const hash = view.getInt32(at);
      const isRare = tally[hash & mask]! <= this.#shape.entriesPerHashMax; // by the mask
      const target = isRare ? row : (lists.get(hash) ?? new ByteBuilder());
      target.copy(view, at, ENTRY_SIZE_BYTES);
      if (!isRare) lists.set(hash, target);
    }
    return lists;
  }

  /** A run is merged while the next one fills. The schedule follows from message numbers, so it needs no state. */
  #mergeDue(next: number, period: number): void {
    let number = next;
    for (let level = 1; level <= this.#shape.topLevel; level++) {
      const size = runSizeOf(this.#shape, level);
      const run = Math.floor(number / size) - 1;
      if ((run + 1) * size > this.#floor) this.#merge(level, run, (number % size) / period);
      // The next level waits until its last child is merged.
      number -= size;
    }
  }

  /** @param bucket a bucket of the level below */
  #merge(level: number, run: number, bucket: number): void {
    const shape = this.#shape;
    const fanOut = 2 ** shape.fanOutBits;
    const childSize = runSizeOf(shape, level - 1);
    const rows = Array.from({ length: fanOut }, () => new ByteBuilder());
    const keys: string[] = [];
    let sizeBytes = 0;
    for (let child = 0; child < fanOut; child++) {
      if ((run * fanOut + child + 1) * childSize <= this.#floor) continue;
      const key = runRowKey(level - 1, run * fanOut + child, bucket);
      const entries = this.#overlay.get(key);
      if (entries === null && level === 1) continue;
      if (entries === null) return;
      sizeBytes += entries.length;
      if (sizeBytes > shape.mergeSizeBytesMax) return;
      keys.push(key);
      const view = viewOf(entries);
      for (let at = 0; at + ENTRY_SIZE_BYTES <= entries.length; at += ENTRY_SIZE_BYTES) {
        const hash = view.getUint32(at);
        const message = view.getUint32(at + MESSAGE_AT) + child * childSize;
        rows[bucketOf(shape, level, hash) % fanOut]!.u32(hash).u32(message); // by modulo
      }
    }
    for (const key of keys) this.#overlay.delete(key);
    for (const [at, row] of rows.entries()) {
      const key = runRowKey(level, run, bucket * fanOut + at);
      this.#overlay.put(key, row.length === 0 ? EMPTY_ROW : row.take());
    }
  }

  *#numbersIn(level: number, run: number, hash: number, sealedEnd: number): Walk {
    const size = runSizeOf(this.#shape, level);
    if (run * size >= sealedEnd || (run + 1) * size <= this.#floor) return;
    const key = runRowKey(level, run, bucketOf(this.#shape, level, hash));
    if (level === LIST_LEVEL) yield key;
    const row = this.#overlay.get(key);
    if (row !== null) yield* this.#matches(viewOf(row), run * size, hash, sealedEnd);
    if (row !== null || level === 0 || level === LIST_LEVEL) return;
    const fanOut = 2 ** this.#shape.fanOutBits;
    const begunCount = Math.ceil((sealedEnd - run * size) / (size / fanOut));
    for (let child = Math.min(fanOut, begunCount) - 1; child >= 0; child--) {
      yield* this.#numbersIn(level - 1, run * fanOut + child, hash, sealedEnd);
    }
  }

  /** The entries of one hash ascend within a row. */
  *#matches(row: DataView, start: number, hash: number, end: number): Walk {
    for (
      let at = matchBefore(row, row.byteLength, hash);
      at >= 0;
      at = matchBefore(row, at, hash)
    ) {
      const message = row.getUint32(at + MESSAGE_AT);
      if (message >= LIST_FLAG) {
        const block = (start + message - LIST_FLAG) / this.#blockSize;
        yield* this.#numbersIn(LIST_LEVEL, block, hash, end);
      } else if (start + message >= this.#floor) yield start + message;
    }
  }
}

/** A function of its own, because this loop is slower inside a generator. @returns below 0 without a match */
function matchBefore(row: DataView, end: number, hash: number): number {
  const signed = hash | 0;
  let at = end - ENTRY_SIZE_BYTES;
  while (at >= 0 && row.getInt32(at) !== signed) at -= ENTRY_SIZE_BYTES;
  return at;
}

/** A counting sort, which keeps the order within a bucket. */
function byBucket({ view, length }: ByteBuilder, shape: RunShape): readonly DataView[] {
  const sorted = new DataView(new ArrayBuffer(length));
  const next = new Uint32Array(2 ** shape.bucketBits);
  for (let at = 0; at < length; at += ENTRY_SIZE_BYTES) {
    next[bucketOf(shape, 0, view.getUint32(at))]! += ENTRY_SIZE_BYTES; // one for each bucket
  }
  let start = 0;
  const buckets = Array.from(next, (sizeBytes, bucket) => {
    next[bucket] = start;
    start += sizeBytes;
    return new DataView(sorted.buffer, start - sizeBytes, sizeBytes);
  });
  for (let at = 0; at < length; at += ENTRY_SIZE_BYTES) {
    const bucket = bucketOf(shape, 0, view.getUint32(at));
    copyShort(view, at, sorted, next[bucket]!, ENTRY_SIZE_BYTES);
    next[bucket]! += ENTRY_SIZE_BYTES;
  }
  return buckets;
}
