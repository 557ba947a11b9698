/**
 * Where messages with a given id or key lie. From feature level 2 on, ids and most keys are in the hash index; the other
 * keys have one row each, newest first.
 *
 * Earlier messages are indexed as 0.1.0 does it. The id (UNIQ_KEY) has one row with the outcome of the message that
 * stands for it; all keys, and other messages with the id, have one row each. Which message stands for an id depends on
 * the window of its time, so repeats are noted: a rebuild of the index does not know that window.
 *
 * Ids and keys are as `indexedKey` (key-codec.ts) makes them.
 */

import { ByteBuilder } from '../../../../base/byte-builder.ts';
import { u64At } from '../../../../base/bytes.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import { prefixEnd, readInvertedU64Key, TABLE, u32Key, u64Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { HASH_COLLISIONS_MAX } from '../../limits.ts';
import type { DedupWindow } from './dedup-window.ts';
import type { HashIndex } from './hash-index.ts';
import { termHash } from './hash-runs.ts';
import { IndexTerms, termSizeBytesAt } from './index-terms.ts';
import type { MessageList, MessageListHead, MessageListPlace } from './message-list.ts';

const QUEUE_ID_AT = 0; // u32
const QUEUE_OFFSET_AT = QUEUE_ID_AT + 4; // u64
const PHYSICAL_OFFSET_AT = QUEUE_OFFSET_AT + 8; // u64
const STORE_TIMESTAMP_AT = PHYSICAL_OFFSET_AT + 8; // u64
const OUTCOME_SIZE_BYTES = STORE_TIMESTAMP_AT + 8;

/** Only the presence of a row in the key table matters. */
const PRESENT = Uint8Array.of(1);

export class KeyIndex {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #key = new ByteBuilder();
  readonly #messageList: MessageList;
  readonly #hashes: HashIndex;

  constructor(overlay: Overlay, rows: RowWriter, messageList: MessageList, hashes: HashIndex) {
    this.#messageList = messageList;
    this.#hashes = hashes;
    this.#overlay = overlay;
    this.#rows = rows;
  }

  /**
   * Adds the rows of the newest message of the message list.
   *
   * A message whose id is known inside the window is stored all the same: the leader looked before it
   * appended, and here the message has its offset already. The first outcome stays, because that is
   * what the producer of the id was told.
   *
   * @param window the de-duplication window; null: the index is being rebuilt, and the rows of
   * repeats say what the window was
   */
  add(
    topicNumber: number,
    terms: IndexTerms,
    outcome: MessageListPlace,
    window: Pick<DedupWindow, 'startOffset'> | null,
    logStart: PhysicalOffset,
  ): void {
    const { view, length } = terms.encoded;
    const { physicalOffset } = outcome;
    const isHashed = this.#messageList.next > this.#hashes.from;
    for (let at = terms.idSizeBytes; at < length; at += termSizeBytesAt(view, at)) {
      if (!isHashed || !terms.isHashed(at)) this.#addEntry(topicNumber, view, at, physicalOffset);
    }
    if (isHashed || terms.idSizeBytes === 0) return;
    const key = this.#begin(TABLE.uniqueKey, topicNumber).copy(view, 0, terms.idSizeBytes);
    const row = this.#overlay.getIndexRow(key);
    const known = row === null ? null : outcomeOffset(row);
    const repeats =
      window === null
        ? this.#overlay.get(repeatKey(physicalOffset)) !== null
        : known !== null && known >= window.startOffset;
    if (repeats) {
      this.#overlay.put(repeatKey(physicalOffset), PRESENT);
      this.#addEntry(topicNumber, view, 0, physicalOffset);
      return;
    }
    this.#overlay.setIndexRow(key, this.#rowOf(outcome));
    if (known !== null && known >= logStart) this.#addEntry(topicNumber, view, 0, known);
  }

  /** Finds messages from the start of the log up to `before`, exclusive, newest first. */
  find(
    topicNumber: number,
    key: string,
    countMax: number,
    logStart: PhysicalOffset,
    before: PhysicalOffset | null = null,
  ): readonly PhysicalOffset[] {
    const end = before ?? Number.MAX_SAFE_INTEGER;
    const found = this.#findHashed(topicNumber, key, countMax, this.#numberAt(before));
    const hashedCount = found.size;
    const byId = this.#offsetOf(idKey(topicNumber, key));
    if (byId !== null && byId >= logStart && byId < end) found.add(byId);
    const prefix = TABLE.key + u32Key(topicNumber) + key;
    const from = prefix + u64Key(Number.MAX_SAFE_INTEGER - end + 1);
    for (const row of this.#overlay.range(before === null ? prefix : from, prefixEnd(prefix))) {
      const offset = readInvertedU64Key(row.key, prefix.length);
      // One more message than requested is read, because the id's own message may be older than all of them.
      if (found.size - hashedCount > countMax || offset < logStart) break;
      found.add(offset);
    }
    return [...found]
      .sort((a, b) => b - a)
      .slice(0, countMax)
      .map(PhysicalOffset);
  }

  /** Brings the pages of the hash index that `find` will read into memory, and the first of its rows. @throws ViewRevoked */
  async warm(
    topicNumber: number,
    key: string,
    countMax: number,
    before: PhysicalOffset | null,
  ): Promise<void> {
    const { view, length } = new ByteBuilder().binary(key);
    const hash = termHash(topicNumber, view, 0, length);
    // `find` takes one number more before it stops.
    await this.#hashes.warm(hash, countMax + 1, this.#numberAt(before));
    await this.#overlay.warm([idKey(topicNumber, key), TABLE.key + u32Key(topicNumber) + key]);
  }

  /** Messages before the start need not be told apart any more. They are few. */
  forgetRepeats(logStart: PhysicalOffset): void {
    const rows = this.#overlay.range(TABLE.repeat, repeatKey(logStart));
    for (const { key } of [...rows]) this.#overlay.delete(key);
  }

  /**
   * Requires a message that is before the start of the log, and before the window.
   * @returns whether the message stood for its id
   */
  removeId({ number, topicNumber, physicalOffset }: MessageListHead, terms: IndexTerms): boolean {
    if (terms.idSizeBytes === 0 || number >= this.#hashes.from) return false;
    const key = this.#begin(TABLE.uniqueKey, topicNumber).copy(
      terms.encoded.view,
      0,
      terms.idSizeBytes,
    );
    const row = this.#overlay.getIndexRow(key);
    if (row === null || outcomeOffset(row) !== physicalOffset) return false;
    this.#overlay.setIndexRow(key, null);
    return true;
  }

  /**
   * Requires a message that is before the start of the log.
   * @param stoodForId true if known: its id then has no row among the keys
   */
  removeKeys(
    { number, topicNumber, physicalOffset }: MessageListHead,
    terms: IndexTerms,
    stoodForId: boolean,
  ): void {
    const { view, length } = terms.encoded;
    for (
      let at = stoodForId ? terms.idSizeBytes : 0;
      at < length;
      at += termSizeBytesAt(view, at)
    ) {
      if (number >= this.#hashes.from && terms.isHashed(at)) continue;
      this.#overlay.setIndexRow(this.#entryKey(topicNumber, view, at, physicalOffset), null);
    }
  }

  #numberAt(offset: PhysicalOffset | null): number {
    return offset === null ? this.#messageList.next : this.#messageList.numberAt(offset);
  }

  #findHashed(topicNumber: number, key: string, countMax: number, endNumber: number): Set<number> {
    const term = new ByteBuilder().binary(key);
    const terms = new IndexTerms();
    const found = new Set<number>();
    let collisionCount = 0;
    const hash = termHash(topicNumber, term.view, 0, term.length);
    for (const number of this.#hashes.numbersOf(hash, endNumber)) {
      if (found.size >= countMax || collisionCount > HASH_COLLISIONS_MAX) break;
      const unit = this.#messageList.read(number, terms);
      if (unit.topicNumber === topicNumber && terms.has(term)) found.add(unit.physicalOffset);
      else collisionCount++;
    }
    return found;
  }

  #begin(table: string, topicNumber: number): ByteBuilder {
    return this.#key.clear().u8(table.charCodeAt(0)).u32(topicNumber);
  }

  #addEntry(topicNumber: number, terms: DataView, at: number, physicalOffset: number): void {
    this.#overlay.setIndexRow(this.#entryKey(topicNumber, terms, at, physicalOffset), PRESENT);
  }

  /** The offset is inverted, so that the newest message comes first. */
  #entryKey(topicNumber: number, terms: DataView, at: number, physicalOffset: number): ByteBuilder {
    const key = this.#begin(TABLE.key, topicNumber).copy(terms, at, termSizeBytesAt(terms, at));
    return key.u64(Number.MAX_SAFE_INTEGER - physicalOffset);
  }

  #rowOf(outcome: MessageListPlace): Uint8Array {
    return this.#rows
      .begin(OUTCOME_SIZE_BYTES)
      .u32(outcome.queueId)
      .u64(outcome.queueOffset)
      .u64(outcome.physicalOffset)
      .u64(outcome.storeTimestampMs)
      .finish();
  }

  #offsetOf(key: string): number | null {
    const known = this.#overlay.get(key);
    return known === null ? null : outcomeOffset(known);
  }
}

export function idKey(topicNumber: number, id: string): string {
  return TABLE.uniqueKey + u32Key(topicNumber) + id;
}

/** The offset of the message that an id row names. */
export function outcomeOffset(row: Uint8Array): number {
  return u64At(row, PHYSICAL_OFFSET_AT);
}

function repeatKey(physicalOffset: PhysicalOffset): string {
  return TABLE.repeat + u64Key(physicalOffset);
}
