/**
 * Which messages are recent enough to be recognised when they are sent again: the last
 * DEDUP_WINDOW_COUNT_MAX of the log that are not older than DEDUP_WINDOW_MS, and in any case the last
 * DEDUP_WINDOW_COUNT_MIN. Time is store time from the log, made monotonic by the message list, so every
 * replica has the same window at the same index, and the messages of a leader whose clock is behind
 * are not old when they come.
 *
 * The window is the end of the message list, so leaving it costs nothing but moving its start. It
 * may reach back beyond the start of the log; a message that is gone, and was not carried forward, is stored again.
 */
import { TABLE } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { DEDUP_WINDOW_COUNT_MAX, DEDUP_WINDOW_COUNT_MIN, DEDUP_WINDOW_MS } from '../../limits.ts';
import type { MessageList } from './message-list.ts';

const META_SIZE_BYTES = 8;

/** Tests use small windows; production uses the defaults, which are part of the format. */
export interface DedupWindowBounds {
  readonly countMin: number;
  readonly countMax: number;
  readonly ageMsMax: number;
}

export const DEDUP_WINDOW_BOUNDS: DedupWindowBounds = {
  countMin: DEDUP_WINDOW_COUNT_MIN,
  countMax: DEDUP_WINDOW_COUNT_MAX,
  ageMsMax: DEDUP_WINDOW_MS,
};

export class DedupWindow {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #messageList: MessageList;
  readonly #bounds: DedupWindowBounds;
  /** Number of the first message in the window, which ends with the message list. */
  #head = 0;
  /** null until it is needed: under load the head moves with each message, and its row is no longer in memory. */
  #startOffset: number | null = null;
  /** The store time of an earlier head. Store times do not fall, so no message of the window is older. */
  #earliestMs = Number.NEGATIVE_INFINITY;
  #dirty = false;

  constructor(
    overlay: Overlay,
    rows: RowWriter,
    messageList: MessageList,
    bounds: DedupWindowBounds,
  ) {
    this.#overlay = overlay;
    this.#rows = rows;
    this.#messageList = messageList;
    this.#bounds = bounds;
    const meta = overlay.get(TABLE.windowMeta);
    if (meta === null) return;
    const row = new RowReader(meta);
    this.#head = row.u64();
    row.end();
  }

  get head(): number {
    return this.#head;
  }

  /** Messages from this offset on are in the window; infinite if the window is empty. */
  get startOffset(): number {
    if (this.#head >= this.#messageList.next) return Number.POSITIVE_INFINITY;
    this.#startOffset ??= this.#messageList.physicalOffset(this.#head);
    return this.#startOffset;
  }

  /** Call this after each append to the message list. */
  follow(): void {
    const { countMin, countMax, ageMsMax } = this.#bounds;
    const { next, newestStoreTimestampMs } = this.#messageList;
    const oldestMs = newestStoreTimestampMs - ageMsMax;
    for (;;) {
      // The loop ends, because the newest message always stays in the window.
      const count = next - this.#head;
      if (count <= countMax && !(count > countMin && this.#isHeadBefore(oldestMs))) break;
      this.#head++;
      this.#startOffset = null;
    }
    this.#dirty = true;
  }

  #isHeadBefore(ms: number): boolean {
    if (this.#earliestMs < ms) this.#earliestMs = this.#messageList.storeTimestampMs(this.#head);
    return this.#earliestMs < ms;
  }

  /** Puts what is only in memory into the overlay. Called before every flush. */
  writeDirty(): void {
    if (!this.#dirty) return;
    this.#dirty = false;
    const meta = this.#rows.begin(META_SIZE_BYTES).u64(this.#head).finish();
    this.#overlay.put(TABLE.windowMeta, meta);
  }
}
