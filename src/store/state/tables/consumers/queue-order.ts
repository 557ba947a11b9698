/**
 * The order that a consumer group keeps in one queue: which message groups are in flight, and what waits for them.
 * Made from rows: deliveries are the locks, and nothing else is.
 */

import type { QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import { SortedList } from '../sorted-list.ts';
import type { DeliveriesView } from './deliveries.ts';
import type { WaitingMessages } from './waiting-messages.ts';

/** Valid until the next entry is applied. */
export interface QueueOrderView {
  /** Offsets in flight of a message group, ascending. */
  inFlight(orderKey: number): readonly QueueOffset[];
  /** The first offset in flight of this delivery's message group; its own if it has none. */
  firstBeside(queueOffset: QueueOffset): QueueOffset;
  waiting(orderKey: number): WaitingMessages | null;
  before(end: QueueOffset): readonly WaitingMessages[];
  /** Waiting messages that are no longer blocked, oldest first. */
  readonly ready: Iterable<WaitingMessages> & { readonly length: number };
  /** The lowest offset that waits. */
  readonly first: QueueOffset | null;
  /** All messages that wait. */
  readonly waitingCount: number;
  /** No ordered message is in flight or waits. */
  readonly isEmpty: boolean;
}

const NONE: readonly QueueOffset[] = [];

export class QueueOrder implements QueueOrderView {
  readonly #keyByOffset = new Map<QueueOffset, number>();
  readonly #inFlight = new Map<number, QueueOffset[]>();
  readonly #waiting = new Map<number, WaitingMessages>();
  /** No two ranges have the same first offset, because a message is in only one of them. */
  readonly ready = new SortedList<WaitingMessages>((a, b) => a.firstOffset - b.firstOffset);
  #waitingCount = 0;

  get waitingCount(): number {
    return this.#waitingCount;
  }

  get isEmpty(): boolean {
    return this.#inFlight.size === 0 && this.#waiting.size === 0;
  }

  get first(): QueueOffset | null {
    let first: QueueOffset | null = null;
    for (const { firstOffset } of this.#waiting.values()) {
      if (first === null || firstOffset < first) first = firstOffset;
    }
    return first;
  }

  inFlight(orderKey: number): readonly QueueOffset[] {
    return this.#inFlight.get(orderKey) ?? NONE;
  }

  firstBeside(queueOffset: QueueOffset): QueueOffset {
    return this.inFlight(this.#keyByOffset.get(queueOffset) ?? NO_ORDER)[0] ?? queueOffset;
  }

  waiting(orderKey: number): WaitingMessages | null {
    return this.#waiting.get(orderKey) ?? null;
  }

  /**
   * The digest covers the order in which their rows change, and the order in memory depends on when this replica loaded them.
   * Below feature level 3 that order is kept all the same, because a replica of 0.2.0 uses it.
   */
  all(featureLevel: number): readonly WaitingMessages[] {
    const all = [...this.#waiting.values()];
    return featureLevel < LEVEL_OF.sortedQueues ? all : all.sort((a, b) => a.orderKey - b.orderKey);
  }

  /** The waiting ranges whose first message is before the offset, in no particular order. */
  before(end: QueueOffset): readonly WaitingMessages[] {
    return [...this.#waiting.values()].filter(({ firstOffset }) => firstOffset < end);
  }

  /** Records a new delivery in flight. */
  begin(queueOffset: QueueOffset, orderKey: number): void {
    if (orderKey === NO_ORDER) return;
    const waiting = this.waiting(orderKey);
    const offsets = this.#inFlight.get(orderKey);
    this.#keyByOffset.set(queueOffset, orderKey);
    if (offsets === undefined) {
      this.#inFlight.set(orderKey, [queueOffset]);
      if (waiting !== null) this.ready.remove(waiting);
      return;
    }
    offsets.splice(offsets.findLastIndex((each) => each < queueOffset) + 1, 0, queueOffset);
  }

  end(queueOffset: QueueOffset): void {
    const orderKey = this.#keyByOffset.get(queueOffset);
    if (orderKey === undefined) return;
    this.#keyByOffset.delete(queueOffset);
    const offsets = this.#inFlight.get(orderKey)!; // it has this offset
    if (offsets.length > 1) {
      // A replay can put a whole message group in flight, which then ends from its first message on.
      if (offsets[0] === queueOffset) offsets.shift();
      else offsets.splice(offsets.indexOf(queueOffset), 1);
      return;
    }
    this.#inFlight.delete(orderKey);
    const waiting = this.waiting(orderKey);
    if (waiting !== null) this.ready.add(waiting);
  }

  /** Replaces the waiting range of the order key. A count of 0 clears it. */
  setWaiting(next: WaitingMessages): void {
    const { orderKey, messageCount } = next;
    const before = this.waiting(orderKey);
    const isReady = !this.#inFlight.has(orderKey);
    if (before !== null && isReady) this.ready.remove(before);
    this.#waitingCount += messageCount - (before?.messageCount ?? 0);
    if (messageCount === 0) {
      this.#waiting.delete(orderKey);
      return;
    }
    this.#waiting.set(orderKey, next);
    if (isReady) this.ready.add(next);
  }
}

/** A consumer group's deliveries in flight in one queue. */
export interface InFlightMessages {
  /** First offset that the group has not passed. */
  readonly nextOffset: QueueOffset;
  readonly deliveries: DeliveriesView;
  readonly order: QueueOrderView;
}
