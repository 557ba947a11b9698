/**
 * What each group has consumed of each queue: the next offset, the deliveries in flight below it, and the messages
 * that wait for one of their message group.
 * Rows are the truth; what polls read is kept in memory in a bounded cache.
 *
 * Invariant: what is in flight or waits is below the next offset and not below the queue's first, and the next
 * offset is at most the queue's. A group whose row is before the queue's first offset, or is not there,
 * is at the first. For a group that has a floor (queue-floors.ts), that is the first offset.
 */
import { assert } from '../../../../base/assert.ts';
import { LruCache } from '../../../../base/lru-cache.ts';
import { advance, QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { prefixEnd, readU32Key, TABLE, textKey, u32Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { PROGRESS_CACHE_MAX } from '../../limits.ts';
import { DueOrder } from '../due-order.ts';
import type { AdvancedQueue, QueueRange } from '../messages/consume-queues.ts';
import type { MessageOrder } from '../messages/message-order.ts';
import { RowTable } from '../row-table.ts';
import type { InFlight, QueueProgress } from '../values.ts';
import type { QueueDelivery } from './client-rows.ts';
import {
  deliveredBy,
  type GivenAgain,
  mayJoin,
  nextAttemptOf,
  type Run,
  unclaimedDelivery,
} from './deliveries.ts';
import {
  type AcknowledgedDelivery,
  type ChangeInvisibleCommand,
  type DeliverCommand,
  type HandleOutcome,
  type QueueDeliveries,
  singly,
} from './formats.ts';
import { Endings, InFlightTable } from './in-flight-table.ts';
import { applyLeft } from './left-messages.ts';
import { OpenQueues } from './open-queues.ts';
import { keyOf, type ProgressKey, QUEUE_ID_SIZE_BYTES, suffixOf } from './progress-key.ts';
import {
  type Delivered,
  finishedCount,
  firstUnfinished,
  type LocalRange,
  loadState,
  type Moved,
  movedOrder,
  nextIn,
  openCountBefore,
  type Position,
  published,
  type State,
  storedNextOffset,
  waitingIn,
} from './progress-state.ts';
import type { QueueFloors } from './queue-floors.ts';
import type { InFlightMessages } from './queue-order.ts';
import { type WaitingMessages, waitingMessages } from './waiting-messages.ts';

export interface OffsetsContext {
  readonly floors: QueueFloors;
  readonly featureLevel: () => number;
  /** Runs before a group gets its first offset in a queue. */
  readonly onBegin: (key: ProgressKey) => void;
  /** Runs when a group begins in a queue, or returns to messages that it has consumed. */
  readonly onRewind: (key: ProgressKey) => void;
}

const OFFSET_ROW_SIZE_BYTES = 8;
const PRESENT = Uint8Array.of(1);

export class ConsumerOffsetTable {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #cache = new LruCache<string, State>(PROGRESS_CACHE_MAX);
  /** For each key suffix, a time at or before the first deadline of its deliveries. */
  readonly #due = new DueOrder();
  readonly #open: OpenQueues;
  readonly #inFlight: InFlightTable;
  readonly #messages: MessageOrder;
  readonly #context: OffsetsContext;
  readonly #waiting: RowTable<
    typeof waitingMessages.keyColumns,
    typeof waitingMessages.valueColumns
  >;

  constructor(overlay: Overlay, rows: RowWriter, messages: MessageOrder, context: OffsetsContext) {
    this.#context = context;
    this.#open = new OpenQueues(overlay);
    this.#overlay = overlay;
    this.#rows = rows;
    this.#messages = messages;
    this.#waiting = new RowTable(waitingMessages, overlay, rows);
    this.#inFlight = new InFlightTable(overlay, rows, this.#due, this.#open);
  }

  /** @param queueMin the queue's first offset */
  progress(key: ProgressKey, queueMin: QueueOffset): QueueProgress {
    return published(this.#stateOf(key), this.#minOf(key, queueMin));
  }

  /** Like `progress`, without a copy. */
  inFlight(key: ProgressKey, queueMin: QueueOffset): InFlightMessages {
    const state = this.#stateOf(key);
    return {
      nextOffset: nextIn(state, this.#minOf(key, queueMin)),
      deliveries: state.inFlight,
      order: state.order,
    };
  }

  /** Keeps nothing in memory for a queue without open messages, so it suits a pass over all consumer groups. */
  position(key: ProgressKey, queueMin: QueueOffset): Position {
    const suffix = suffixOf(key);
    const state =
      this.#cache.get(suffix) ?? (this.#open.has(suffix) ? this.#stateAt(suffix) : null);
    const stored = state?.nextOffset ?? storedNextOffset(this.#overlay, suffix) ?? queueMin;
    const min = this.#minOf(key, queueMin);
    return {
      nextOffset: QueueOffset(Math.max(stored, min)),
      inFlightCount: state?.inFlight.length ?? 0,
      waitingCount: state?.order.waitingCount ?? 0,
    };
  }

  /** The messages from `queueMin` to `end` that the group has not finished. */
  unfinished(key: ProgressKey, queueMin: QueueOffset, end: QueueOffset): LocalRange {
    const { nextOffset, inFlightCount, waitingCount } = this.position(key, queueMin);
    const newCount = this.#messages.count(key, nextOffset, end);
    if (inFlightCount + waitingCount === 0) return { from: nextOffset, end, count: newCount };
    const state = this.#stateOf(key);
    const count = newCount + openCountBefore(this.#messages, state, end);
    return { from: firstUnfinished(state, this.#minOf(key, queueMin)), end, count };
  }

  /** Queues of groups in which a delivery ends at this moment or before, also of deleted topics. */
  queuesDue(atMs: number): readonly ProgressKey[] {
    return this.#due.until(atMs).flatMap((suffix) => {
      const dueMs = this.#stateAt(suffix).inFlight.firstDueMs;
      this.#due.set(suffix, dueMs);
      return dueMs === null || dueMs > atMs ? [] : [keyOf(suffix)];
    });
  }

  deliveriesTo(clientId: string): Iterable<QueueDelivery> {
    return this.#inFlight.byClient.deliveriesTo(clientId);
  }

  /** Numbers of the topics that the group has received from, also of deleted ones not yet purged. */
  topicNumbersOf(group: string): readonly number[] {
    const prefix = TABLE.subscription + textKey(group);
    const rows = this.#overlay.range(prefix, prefixEnd(prefix));
    return [...rows].map(({ key }) => readU32Key(key, prefix.length));
  }

  hasOffsetIn(group: string, topicNumber: number): boolean {
    return this.#overlay.get(TABLE.subscription + textKey(group) + u32Key(topicNumber)) !== null;
  }

  /** Counts the deliveries in flight of all groups. */
  inFlightCountOf(topicNumber: number): number {
    return this.#open.deliveryCountOf(topicNumber);
  }

  /** The consumer groups with an offset in the topic, once for each queue. */
  groupsOf(topicNumber: number): readonly string[] {
    const prefix = TABLE.progress + u32Key(topicNumber);
    const rows = this.#overlay.range(prefix, prefixEnd(prefix));
    return Array.from(rows, ({ key }) => keyOf(key.slice(TABLE.progress.length)).group);
  }

  /**
   * A delivery takes effect when its message was never delivered, or is in flight with the attempt
   * that it expects. Offsets below the new next offset that are not in flight and do not wait were left out by the
   * filter and count as consumed.
   */
  deliver(
    key: ProgressKey,
    command: DeliverCommand,
    queue: QueueDeliveries,
    { min: queueMin, next: queueNext }: QueueRange,
  ): Delivered {
    const min = this.#minOf(key, queueMin);
    const state = this.#stateOf(key);
    const firstNew = nextIn(state, min);
    const { passedCount, waiting } = queue;
    const isOutdated = queue.nextOffset - passedCount !== firstNew;
    if (isOutdated && (passedCount > 0 || waiting.length > 0)) {
      return { accepted: singly(queue.deliveries).map(() => false), passedCount: 0 };
    }
    if (!state.stored) this.#context.onBegin(key);
    const finishedBefore = finishedCount(state, min);
    let nextOffset = QueueOffset(Math.max(firstNew, Math.min(queue.nextOffset, queueNext)));
    const accepted: boolean[] = [];
    const hasRuns = this.#context.featureLevel() >= LEVEL_OF.deliveryRuns;
    let run: Run | null = null;
    for (const delivery of queue.deliveries) {
      const { attempt, followingCount = 0, isSameAttempt } = delivery;
      for (let count = 0; count <= followingCount; count++) {
        const at = advance(delivery.queueOffset, count);
        if (run !== null && !(hasRuns && mayJoin(run, delivery, at))) {
          this.#inFlight.add(state, run);
          run = null;
        }
        const earlier = state.inFlight.at(at);
        const isNew =
          earlier === null &&
          at < queueNext &&
          this.#messages.gapCount(key, at, at + 1) === 0 &&
          (at >= firstNew || this.#isWaiting(key, state, at));
        const isAgain =
          earlier !== null &&
          attempt === (isSameAttempt ? earlier.attempt : nextAttemptOf(earlier));
        accepted.push(isNew || isAgain);
        if (!isNew && !isAgain) continue;
        if (isAgain) this.#inFlight.put(state, deliveredBy(command, delivery, at, earlier));
        else if (run !== null) run.offsets.push(at);
        else run = { shared: deliveredBy(command, delivery, at, null), offsets: [at] };
        if (isNew) state.order.begin(at, this.#messages.keyAt(key, at));
        if (nextOffset <= at) nextOffset = advance(at, 1);
      }
    }
    if (run !== null) this.#inFlight.add(state, run);
    applyLeft(this.#inFlight, state, queue, {
      from: firstNew,
      end: nextOffset,
      atMs: command.atMs,
    });
    this.#setNextOffset(key, state, nextOffset);
    // The decision may be older than a gap that it passes.
    const gapCount = this.#messages.gapCount(key, firstNew, nextOffset);
    for (const each of waiting) {
      const isGone = each.firstOffset < min || (gapCount > 0 && each.messageCount > 0);
      this.#setWaiting(
        key,
        state,
        isGone ? waitingIn(this.#messages, key, each, [min, nextOffset]) : each,
      );
    }
    return { accepted, passedCount: finishedCount(state, min) - finishedBefore - gapCount };
  }

  /**
   * Puts a message that the consumer group has finished in flight again, and due at once. Its deliveries are counted on from
   * `attempts`.
   *
   * @returns false if the group has the message, or will still get it
   */
  giveAgain(
    key: ProgressKey,
    { attempts, atMs, queueOffset }: GivenAgain,
    queueMin: QueueOffset,
  ): boolean {
    const state = this.#stateOf(key);
    const held = state.inFlight.at(queueOffset);
    if (held !== null && held.attempt < attempts) {
      this.#inFlight.put(state, { ...held, attempt: attempts });
    }
    if (held !== null || queueOffset >= nextIn(state, queueMin)) return false;
    if (this.#isWaiting(key, state, queueOffset)) return false;
    this.#inFlight.put(state, unclaimedDelivery({ attempts, atMs, queueOffset }));
    state.order.begin(queueOffset, this.#messages.keyAt(key, queueOffset));
    this.#context.onRewind(key);
    return true;
  }

  /** Changes the row of each run once. */
  acknowledge(
    { group, topicNumber }: Omit<ProgressKey, 'queueId'>,
    handles: readonly AcknowledgedDelivery[],
  ): readonly HandleOutcome[] {
    const states: State[] = [];
    const endings = new Endings();
    const outcomes: HandleOutcome[] = [];
    for (const { deliveryId, followingCount = 0, queueId, queueOffset } of handles) {
      states[queueId] ??= this.#stateOf({ group, topicNumber, queueId });
      for (let count = 0; count <= followingCount; count++)
        outcomes.push(endings.add(states[queueId], advance(queueOffset, count), deliveryId));
    }
    endings.applyTo(this.#inFlight);
    return outcomes;
  }

  changeInvisible(key: ProgressKey, command: ChangeInvisibleCommand): HandleOutcome {
    const state = this.#stateOf(key);
    const delivery = state.inFlight.at(command.queueOffset);
    if (delivery === null) return 'gone';
    if (delivery.deliveryId !== command.deliveryId) return 'stale';
    const changed: InFlight = {
      ...delivery,
      deliveryId: command.newDeliveryId ?? delivery.deliveryId,
      invisibleUntilMs: command.invisibleUntilMs,
      // The consumer now sets the deadline itself: a renewal would undo what it asked
      // for, such as giving the message back in a second.
      autoRenew: delivery.autoRenew && command.newDeliveryId === null,
      // A change proves that the client has the message.
      relay: '',
      isSuspended: command.newDeliveryId === null ? delivery.isSuspended : command.isSuspended,
    };
    this.#inFlight.put(state, changed);
    return 'ok';
  }

  /**
   * A reset: everything from the offset on is as if never delivered. Deliveries below it stay in flight.
   * An offset beyond the queue means its end: messages to come must not count as consumed; one before
   * the queue means its first. Messages that wait are skipped with the others when the group goes forward.
   *
   * @param isSkipping deliveries and waiting messages below the offset end too
   */
  reset(
    key: ProgressKey,
    offset: QueueOffset,
    { min: queueMin, next }: QueueRange,
    isSkipping = false,
  ): Moved {
    const min = this.#minOf(key, queueMin);
    const state = this.#stateOf(key);
    if (!state.stored) this.#context.onBegin(key);
    const [from, before] = [firstUnfinished(state, min), nextIn(state, min)];
    const nextOffset = QueueOffset(Math.max(min, Math.min(offset, next)));
    let passedCount = this.#messages.count(key, before, nextOffset);
    let rewoundCount = this.#messages.count(key, nextOffset, before);
    const ended = state.inFlight.between(isSkipping ? min : offset, Number.POSITIVE_INFINITY);
    this.#inFlight.endAll(state, ended);
    for (const delivery of ended) {
      if (delivery.queueOffset < nextOffset) passedCount++;
      else rewoundCount--;
    }
    for (const waiting of state.order.all(this.#context.featureLevel())) {
      const isBack = nextOffset < before;
      const below = isBack ? waitingIn(this.#messages, key, waiting, [min, nextOffset]) : waiting;
      rewoundCount -= waiting.messageCount - below.messageCount;
      const isKept = isBack && !isSkipping;
      if (!isKept) passedCount += below.messageCount;
      this.#setWaiting(key, state, isKept ? below : { ...waiting, messageCount: 0 });
    }
    this.#setNextOffset(key, state, nextOffset);
    return { passed: { from, end: nextOffset, count: passedCount }, rewoundCount };
  }

  /**
   * Moves the consumer group within one message group, to the first passed message at or after the offset.
   *
   * @returns also how many messages the consumer group will now get
   */
  moveOrder(
    key: ProgressKey,
    { orderKey, from }: { readonly orderKey: number; readonly from: QueueOffset },
    queueMin: QueueOffset,
  ): Moved & { readonly waitingCount: number } {
    const state = this.#stateOf(key);
    const [offsets, before] = [[...state.order.inFlight(orderKey)], state.order.waiting(orderKey)];
    for (const queueOffset of offsets) {
      const delivery = state.inFlight.at(queueOffset);
      assert(delivery !== null, 'what order knows in flight is in flight');
      this.#inFlight.end(state, [delivery.queueOffset]);
    }
    const min = this.#minOf(key, queueMin);
    const nextOffset = nextIn(state, min);
    const waiting = { orderKey, firstOffset: from, messageCount: 0 };
    const left = waitingIn(this.#messages, key, waiting, [min, nextOffset]);
    this.#setWaiting(key, state, left);
    this.#context.onRewind(key);
    return {
      ...movedOrder(offsets, before, left, Math.min(from, nextOffset)),
      waitingCount: left.messageCount,
    };
  }

  /**
   * The first messages of some queues of the topic are gone, and deliveries of them too. Rows of progress stay as
   * they are: a stored next offset before the first means the first.
   *
   * @returns how many deliveries are gone
   */
  advanceMin(topicNumber: number, queues: readonly AdvancedQueue[]): number {
    const minOf = new Map(queues.map(({ queueId, min }) => [queueId, min]));
    let goneCount = 0;
    for (const suffix of this.#open.among(topicNumber, minOf)) {
      const key = keyOf(suffix);
      goneCount += this.dropBefore(key, minOf.get(key.queueId)!); // among its keys
    }
    return goneCount;
  }

  /** Like `advanceMin`, for one group. */
  dropBefore(key: ProgressKey, min: QueueOffset, staying: readonly QueueOffset[] = []): number {
    if (!this.#open.has(suffixOf(key))) return 0;
    const [state, spared] = [this.#stateOf(key), new Set(staying)];
    const gone = state.inFlight
      .between(QueueOffset(0), min)
      .filter(({ queueOffset }) => !spared.has(queueOffset));
    this.#inFlight.endAll(state, gone);
    for (const waiting of state.order.all(this.#context.featureLevel())) {
      if (waiting.firstOffset >= min) continue;
      this.#setWaiting(
        key,
        state,
        waitingIn(this.#messages, key, waiting, [min, state.nextOffset], spared),
      );
    }
    return gone.length;
  }

  /** Forgets the group's progress in the topic. */
  forgetGroup(group: string, topicNumber: number): void {
    const prefix = TABLE.progress + u32Key(topicNumber) + textKey(group);
    const keys = [...this.#overlay.range(prefix, prefixEnd(prefix))].map(({ key }) => key);
    for (const key of keys) {
      const suffix = key.slice(TABLE.progress.length);
      const state = this.#stateAt(suffix);
      this.#inFlight.endAll(state, state.inFlight);
      for (const waiting of state.order.all(this.#context.featureLevel())) {
        this.#setWaiting(keyOf(suffix), state, { ...waiting, messageCount: 0 });
      }
      this.#cache.delete(suffix);
      this.forget(key);
    }
  }

  /** Removes what is left of a deleted topic's row of {@link TABLE.progress}. */
  forget(progressKey: string): void {
    const groupAt = TABLE.progress.length + 4;
    const group = progressKey.slice(groupAt, progressKey.length - QUEUE_ID_SIZE_BYTES);
    const topicNumber = progressKey.slice(TABLE.progress.length, groupAt);
    this.#overlay.delete(progressKey);
    this.#overlay.delete(TABLE.subscription + group + topicNumber);
    const suffix = progressKey.slice(TABLE.progress.length);
    this.#due.set(suffix, null);
    this.#inFlight.byClient.onPurge(suffix);
    this.#open.delete(suffix);
  }

  #minOf(key: ProgressKey, queueMin: QueueOffset): QueueOffset {
    return this.#context.floors.minOf(key, queueMin);
  }

  #setNextOffset(key: ProgressKey, state: State, nextOffset: QueueOffset): void {
    state.published = null;
    if (state.stored && state.nextOffset === nextOffset) return;
    if (!state.stored || nextOffset < state.nextOffset) this.#context.onRewind(key);
    state.nextOffset = nextOffset;
    const row = this.#rows.begin(OFFSET_ROW_SIZE_BYTES).u64(nextOffset).finish();
    this.#overlay.put(TABLE.progress + state.suffix, row);
    if (state.stored) return;
    state.stored = true;
    const subscription = TABLE.subscription + textKey(key.group) + u32Key(key.topicNumber);
    this.#overlay.put(subscription, PRESENT);
  }

  #isWaiting(key: ProgressKey, state: State, queueOffset: QueueOffset): boolean {
    const waiting = state.order.waiting(this.#messages.keyAt(key, queueOffset));
    return waiting !== null && queueOffset >= waiting.firstOffset;
  }

  #setWaiting(key: ProgressKey, state: State, next: WaitingMessages): void {
    state.order.setWaiting(next);
    state.published = null;
    const { orderKey, firstOffset, messageCount } = next;
    const rowKey = { ...key, orderKey };
    if (messageCount === 0) this.#waiting.delete(rowKey);
    else this.#waiting.put({ ...rowKey, firstOffset, messageCount });
    if (messageCount === 0) this.#inFlight.closeIfDone(state);
    else this.#open.add(state.suffix);
  }

  #stateOf(key: ProgressKey): State {
    return this.#stateAt(suffixOf(key));
  }

  #stateAt(suffix: string): State {
    const cached = this.#cache.get(suffix);
    if (cached !== undefined) return cached;
    const [overlay, messages, waiting] = [this.#overlay, this.#messages, this.#waiting];
    const state = loadState({ overlay, messages, waiting }, suffix, this.#open.has(suffix));
    this.#cache.set(suffix, state);
    return state;
  }
}
