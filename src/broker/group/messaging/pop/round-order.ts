/**
 * The order of message groups in one queue during one round. A message is delivered only when no earlier message of its
 * message group is in flight or waiting. A blocked message is passed and recorded as waiting, so later scans do not
 * meet it again.
 */
import { advance, type QueueOffset } from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type { DerivedState, InFlight } from '../../../../store/state/derived-state.ts';
import type {
  InFlightMessages,
  QueueOrderView,
} from '../../../../store/state/tables/consumers/queue-order.ts';
import type { WaitingMessages } from '../../../../store/state/tables/consumers/waiting-messages.ts';

/**
 * Invariant: changes stay in this object and never touch the applied state. After `take`, `mayTake` is false for that
 * message group.
 */
export class RoundOrder {
  readonly #state: Pick<DerivedState, 'nextInOrder'>;
  readonly #topic: string;
  readonly #queueId: number;
  readonly #before: QueueOrderView;
  readonly #deliveries: InFlightMessages['deliveries'];
  readonly #nowMs: number;
  /** Waiting messages by order key. */
  readonly #waiting = new Map<number, WaitingMessages>();
  readonly #taken = new Set<number>();

  constructor(
    state: Pick<DerivedState, 'nextInOrder'>,
    topic: string,
    queueId: number,
    { deliveries, order }: InFlightMessages,
    nowMs: number,
  ) {
    this.#state = state;
    this.#topic = topic;
    this.#queueId = queueId;
    this.#before = order;
    this.#deliveries = deliveries;
    this.#nowMs = nowMs;
  }

  /**
   * Message groups that waited only for a poll when the round began, oldest first. With `only`, this includes messages
   * that another poll has just passed; `mayTake` decides whether they can be taken.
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

  get readyCount(): number {
    return this.#before.ready.length;
  }

  /** A consumer may subscribe to thousands of message groups, and thousands of others may be waiting. */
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

  /** Whether the message group's first waiting message, or else its next new one, may be taken. */
  mayTake(orderKey: number): boolean {
    if (orderKey === NO_ORDER) return true;
    return this.#before.inFlight(orderKey).length === 0 && !this.#taken.has(orderKey);
  }

  /**
   * An expired delivery is repeated when everything before it in its message group is done. A replayed message counts
   * as in flight, and waits until no consumer has a message of its message group, even a later one.
   */
  mayTakeAgain(orderKey: number, { queueOffset, attempt }: InFlight): boolean {
    if (orderKey === NO_ORDER) return true;
    const offsets = this.#before.inFlight(orderKey);
    return offsets[0] === queueOffset && (attempt > 0 || !this.#hasInvisible(offsets));
  }

  /** Walks the shorter list: a replay can make a message group long, and many consumers the queue's invisible deliveries. */
  #hasInvisible(offsets: readonly QueueOffset[]): boolean {
    let leftCount = offsets.length;
    for (const { queueOffset } of this.#deliveries.invisibleAt(this.#nowMs)) {
      if (this.#before.firstBeside(queueOffset) === offsets[0]) return true;
      if (--leftCount === 0)
        return offsets.some((at) => this.#deliveries.at(at)!.invisibleUntilMs > this.#nowMs); // it is in flight
    }
    return false;
  }

  take(orderKey: number): void {
    if (orderKey !== NO_ORDER) this.#taken.add(orderKey);
  }

  /** Records the message as waiting. */
  hold(orderKey: number, queueOffset: QueueOffset): void {
    const waiting = this.waiting(orderKey);
    const firstOffset = waiting?.firstOffset ?? queueOffset;
    const messageCount = (waiting?.messageCount ?? 0) + 1;
    this.#waiting.set(orderKey, { orderKey, firstOffset, messageCount });
  }

  /** Removes the first waiting message of the message group. */
  leaveFirst({ orderKey, firstOffset, messageCount }: WaitingMessages): void {
    const after = advance(firstOffset, 1);
    const next =
      messageCount === 1
        ? null
        : this.#state.nextInOrder(this.#topic, this.#queueId, orderKey, after);
    const left = next === null ? 0 : messageCount - 1;
    this.#waiting.set(orderKey, { orderKey, firstOffset: next ?? after, messageCount: left });
  }

  /** The waiting messages of these message groups after the plans so far. */
  changed(orderKeys: Iterable<number>, nextOffset: QueueOffset): readonly WaitingMessages[] {
    // If messages are removed before the command is applied, apply recounts from `firstOffset`. So `firstOffset` must
    // lie after every message that was taken.
    return [...orderKeys].map(
      (orderKey) =>
        this.waiting(orderKey) ?? { orderKey, firstOffset: nextOffset, messageCount: 0 },
    );
  }
}
