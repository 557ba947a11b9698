/**
 * The order of message groups in one queue, as the polls of one turn see it: a message is given only when nothing
 * before it in its group is in flight or waits. What cannot be given is passed and waits, so that no later look
 * meets it again.
 *
 * A consumer that handles the messages of an answer one after the other, and goes on only behind success, may get
 * several of a group in one answer. It must be one: two answers are handled side by side.
 */
import { advance, type QueueOffset } from '../../../base/units.ts';
import { NO_ORDER } from '../../../protocol/message/message-group.ts';
import type { DerivedState, InFlight } from '../../../store/state/derived-state.ts';
import type { QueueOrderView } from '../../../store/state/tables/consumers/queue-order.ts';
import type { WaitingMessages } from '../../../store/state/tables/consumers/waiting-messages.ts';

/** Who takes messages: one poll in one turn. */
export interface Taker {
  readonly consumesInOrder: boolean;
}

export class TurnOrder {
  readonly #state: Pick<DerivedState, 'nextInOrder'>;
  readonly #topic: string;
  readonly #queueId: number;
  readonly #before: QueueOrderView;
  /** A consumer has the message, and its time is not over. */
  readonly #isHeld: (queueOffset: QueueOffset) => boolean;
  /** By order key. */
  readonly #waiting = new Map<number, WaitingMessages>();
  readonly #takenBy = new Map<number, Taker>();

  constructor(
    state: Pick<DerivedState, 'nextInOrder'>,
    topic: string,
    queueId: number,
    before: QueueOrderView,
    isHeld: (queueOffset: QueueOffset) => boolean,
  ) {
    this.#state = state;
    this.#topic = topic;
    this.#queueId = queueId;
    this.#before = before;
    this.#isHeld = isHeld;
  }

  /**
   * Messages that waited for nothing but a poll when the turn began, the oldest group first. Of a poll that wants only
   * some groups it may be one that another poll has just passed; whether it may be taken is another question.
   */
  *ready(only: ReadonlySet<number> | null): Generator<WaitingMessages> {
    if (only !== null) {
      yield* this.#waitingAmong(only);
      return;
    }
    for (const { orderKey } of this.#before.ready) {
      const waiting = this.waiting(orderKey);
      if (waiting !== null) yield waiting;
    }
  }

  /** A consumer may want thousands of groups, and thousands may wait that nobody wants. */
  #waitingAmong(only: ReadonlySet<number>): readonly WaitingMessages[] {
    const isFewer = only.size <= this.#before.ready.length + this.#waiting.size;
    const candidates = isFewer
      ? only
      : [...this.#before.ready].map(({ orderKey }) => orderKey).concat([...this.#waiting.keys()]);
    const found = new Set<WaitingMessages>();
    for (const orderKey of candidates) {
      const waiting = only.has(orderKey) ? this.waiting(orderKey) : null;
      if (waiting !== null) found.add(waiting);
    }
    return [...found].sort((a, b) => a.firstOffset - b.firstOffset);
  }

  waiting(orderKey: number): WaitingMessages | null {
    const waiting = this.#waiting.get(orderKey) ?? this.#before.waiting(orderKey);
    return waiting === null || waiting.messageCount === 0 ? null : waiting;
  }

  /** The first one that waits, or, when none does, the next one of the queue. */
  mayTake(orderKey: number, taker: Taker): boolean {
    if (orderKey === NO_ORDER) return true;
    if (this.#before.inFlight(orderKey).length > 0) return false;
    const takenBy = this.#takenBy.get(orderKey);
    return takenBy === undefined || (takenBy === taker && taker.consumesInOrder);
  }

  /**
   * A message that was in flight comes again when everything before it in its group is done. One that was replayed
   * counts as in flight, and waits until no consumer holds a message of its group, even a later one.
   */
  mayTakeAgain(orderKey: number, { queueOffset, attempt }: InFlight): boolean {
    if (orderKey === NO_ORDER) return true;
    const [first, ...others] = this.#before.inFlight(orderKey);
    return first === queueOffset && (attempt > 0 || !others.some(this.#isHeld));
  }

  take(orderKey: number, taker: Taker): void {
    if (orderKey !== NO_ORDER) this.#takenBy.set(orderKey, taker);
  }

  /** The message is passed, and its turn comes later. */
  hold(orderKey: number, queueOffset: QueueOffset): void {
    const waiting = this.waiting(orderKey);
    const firstOffset = waiting?.firstOffset ?? queueOffset;
    const messageCount = (waiting?.messageCount ?? 0) + 1;
    this.#waiting.set(orderKey, { orderKey, firstOffset, messageCount });
  }

  /** The first one does not wait any more. */
  leaveFirst({ orderKey, firstOffset, messageCount }: WaitingMessages): void {
    const after = advance(firstOffset, 1);
    const next =
      messageCount === 1
        ? null
        : this.#state.nextInOrder(this.#topic, this.#queueId, orderKey, after);
    const left = next === null ? 0 : messageCount - 1;
    this.#waiting.set(orderKey, { orderKey, firstOffset: next ?? after, messageCount: left });
  }

  /** As it is after what was planned so far. */
  changed(orderKeys: Iterable<number>): readonly WaitingMessages[] {
    return [...orderKeys].flatMap((orderKey) => this.#waiting.get(orderKey) ?? []);
  }
}
