/**
 * Removes the rows of dead messages, a bounded number with each applied entry: keys and consume queue
 * units when they are before the start of the log; ids and message list when they have left the de-duplication
 * window as well. The pace is counted in messages, which are the same on every replica.
 *
 * Dead rows are invisible, because readers check where the window and the log begin. So how far this has
 * come is no part of the state.
 */

import { TABLE } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { TRIMMED_MESSAGES_PER_ENTRY, TRIMMED_MESSAGES_PER_MESSAGE } from '../../limits.ts';
import type { ConsumeQueues } from './consume-queues.ts';
import type { DedupWindow } from './dedup-window.ts';
import { IndexTerms } from './index-terms.ts';
import type { KeyIndex } from './key-index.ts';
import {
  MESSAGE_LIST_UNITS_PER_CHUNK,
  type MessageList,
  type MessageListHead,
} from './message-list.ts';

const ROW_SIZE_BYTES = 16;

export interface TrimmedTables {
  readonly messageList: MessageList;
  readonly window: DedupWindow;
  readonly keys: KeyIndex;
  readonly queues: ConsumeQueues;
}

export class RowTrim {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #tables: TrimmedTables;
  readonly #terms = new IndexTerms();
  /** Below this message number, ids and whole chunks of the message list are removed. */
  #idCursor = 0;
  /** Below this message number, keys and units are removed. */
  #keyCursor = 0;
  #dirty = false;

  constructor(overlay: Overlay, rows: RowWriter, tables: TrimmedTables) {
    this.#overlay = overlay;
    this.#rows = rows;
    this.#tables = tables;
    const value = overlay.get(TABLE.trim);
    if (value === null) return;
    const row = new RowReader(value);
    this.#idCursor = row.u64();
    this.#keyCursor = row.u64();
    row.end();
  }

  /** @param messageCount the number of messages in the applied entry */
  step(messageCount: number): void {
    const { messageList, window, keys } = this.#tables;
    const countMax = TRIMMED_MESSAGES_PER_ENTRY + TRIMMED_MESSAGES_PER_MESSAGE * messageCount;
    const idEnd = Math.min(window.head, messageList.first, this.#idCursor + countMax);
    const keyEnd = Math.min(messageList.first, this.#keyCursor + countMax);
    if (idEnd === this.#idCursor && keyEnd === this.#keyCursor) return;
    const chunkBefore = this.#deadChunks;
    while (this.#idCursor < idEnd) {
      const isAlsoNextKey = this.#idCursor === this.#keyCursor && this.#keyCursor < keyEnd;
      const unit = messageList.read(this.#idCursor++, this.#terms);
      const stoodForId = keys.removeId(unit, this.#terms);
      if (isAlsoNextKey) this.#removeKeys(unit, stoodForId);
    }
    while (this.#keyCursor < keyEnd)
      this.#removeKeys(messageList.read(this.#keyCursor, this.#terms), false);
    for (let number = chunkBefore; number < this.#deadChunks; number++)
      messageList.deleteChunk(number);
    this.#dirty = true;
  }

  /** Called when the tables were just made, and so have no dead rows. */
  startClean(): void {
    const { messageList, window } = this.#tables;
    this.#idCursor = Math.min(window.head, messageList.first);
    this.#keyCursor = messageList.first;
    this.#dirty = this.#keyCursor > 0;
  }

  /** Puts what is only in memory into the overlay. Called before every flush. */
  writeDirty(): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const row = this.#rows.begin(ROW_SIZE_BYTES).u64(this.#idCursor).u64(this.#keyCursor).finish();
    this.#overlay.put(TABLE.trim, row);
  }

  /** The number of chunks of the message list that are no longer needed. */
  get #deadChunks(): number {
    return Math.floor(Math.min(this.#idCursor, this.#keyCursor) / MESSAGE_LIST_UNITS_PER_CHUNK);
  }

  #removeKeys(unit: MessageListHead, stoodForId: boolean): void {
    this.#keyCursor++;
    this.#tables.keys.removeKeys(unit, this.#terms, stoodForId);
    this.#tables.queues.removeChunkEndingWith(unit);
  }
}
