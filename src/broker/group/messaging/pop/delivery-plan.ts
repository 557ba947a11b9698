/**
 * Which messages a poll gets: a pure decision over the applied state. Nothing is handed out before the decision is in
 * the log.
 *
 * Higher priorities come first. Within one priority the order is: expired deliveries, then messages that waited for
 * their message group (round-order.ts), then new messages, oldest first. The start rotates among queues whose heads are
 * equally old. New messages that the filter rejects count as consumed, unless they are newer than the poll; rejected redeliveries stay for a consumer with
 * another filter. So does a new message that another member wants: it becomes due at once, or waits in its message group.
 * Rationed suspects (suspects.ts) come before or after all these, and one that is due for a trial has a
 * plan of its own.
 *
 * The polls of one round are planned in sequence over the same views, so each sees what the earlier ones took.
 */
import { advance, type QueueOffset } from '../../../../base/units.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type {
  DerivedState,
  PriorityQueue,
  QueueUnit,
} from '../../../../store/state/derived-state.ts';
import { isLeft } from '../../../../store/state/tables/consumers/deliveries.ts';
import type { WaitingMessages } from '../../../../store/state/tables/consumers/waiting-messages.ts';
import { CONSUME_LIMITS, MEMBER_FILTERS } from '../../../common/limits/consume.ts';
import type { Claim, Matcher } from '../../core/consume/matcher.ts';
import { isOrdered, waitsForSpan } from './gate-rules.ts';
import type { QueueView } from './queue-survey.ts';
import { heldMaxOf, isRationed, type Redelivery } from './suspects.ts';

export interface PickedMessage {
  readonly queueId: number;
  readonly queueOffset: QueueOffset;
  readonly unit: QueueUnit;
  readonly attempt: number;
  /** null: the message was not delivered before. */
  readonly again: Redelivery | null;
}

export interface DeliveryPlan {
  readonly picks: readonly PickedMessage[];
  readonly sizeBytes: number;
  /** The new next offset of each queue that delivers messages or skips filtered ones. Empty if there is nothing to do. */
  readonly nextOffsets: ReadonlyMap<number, QueueOffset>;
  /** How far each queue in `nextOffsets` advances, if at all. */
  readonly passedCounts: ReadonlyMap<number, number>;
  /** For each queue, the message groups whose waiting messages change. */
  readonly waiting: ReadonlyMap<number, readonly WaitingMessages[]>;
  /** Messages that the filter must read before the plan can go further. */
  readonly unread: readonly QueueUnit[];
  /** Queues whose next message the filter rejects, but must not skip. */
  readonly stoppedIn: readonly QueueView[];
  /** For each queue, the messages that are left for other members, and those left earlier that nobody wants any more. */
  readonly passedOn: ReadonlyMap<number, PassedOn>;
  /** For each queue, a message that waits for other members. */
  readonly claims: ReadonlyMap<
    number,
    { readonly queueOffset: QueueOffset; readonly claim: Claim }
  >;
}

type PassedOn = Partial<Record<'left' | 'unwanted', { readonly queueOffset: QueueOffset }[]>>;

/** The next new message that a queue can deliver. */
interface Head {
  readonly view: QueueView;
  unit: QueueUnit;
}

/** A key that no `Opening` lists, so it waits only where all message groups wait. */
const ANY_KEY = -1;

export interface PlanOptions {
  readonly state: DerivedState;
  readonly topic: string;
  readonly priorityQueues: readonly PriorityQueue[];
  readonly matcher: Matcher;
  /** See `PollOptions`. */
  readonly skipEnd: number;
  /** About how many messages to request from a queue whose next message is unread. */
  readonly lookAhead: number;
  readonly countMax: number;
  /** A queue gives only its oldest unacknowledged message, and only if none is in flight. */
  readonly isInQueueOrder: boolean;
  /** Order keys of the messages that the poll wants; null for all, the usual case. */
  readonly only: ReadonlySet<number> | null;
  /** Absent: the poll gets only applied messages (coming-messages.ts). */
  readonly coming?: ((queueId: number, at: QueueOffset) => QueueUnit | null) | undefined;
  /** Rotates among queues with equally old heads. */
  readonly startQueue: number;
  /** An expired delivery was read for this poll, and has a different tag with the same hash. */
  readonly isPassedOver: (queueId: number, queueOffset: QueueOffset) => boolean;
}

/** A client's share of the rationed suspects. */
export interface Ration {
  /** The rationed suspects that the client already holds. */
  readonly heldCount: number;
  /** The suspects are delivered before the other messages. */
  readonly isFirst: boolean;
}

/** @param ration null: no rationed suspects */
export function planDelivery(
  views: readonly QueueView[],
  options: PlanOptions,
  ration: Ration | null = null,
): DeliveryPlan {
  const planner = new Planner(views.length, options);
  for (const equals of byPriority(views, options.priorityQueues)) {
    if (ration?.isFirst === true) planner.takeRation(equals, ration);
    if (!planner.isFull) planner.take(equals);
    if (ration?.isFirst === false) planner.takeRation(equals, ration);
    // A message that does not fit waits for the next answer, as do all after it.
    if (planner.isFull) break;
  }
  return planner.plan();
}

/** Plans the first rationed suspect that the poll accepts, which need not be due for a trial. */
export function planTrial(views: readonly QueueView[], options: PlanOptions): DeliveryPlan {
  const planner = new Planner(views.length, options);
  planner.takeSuspects(views, (takenCount) => takenCount === 0);
  return planner.plan();
}

/** Orders the queues by priority, highest first. Usually no queue has a priority. */
function byPriority(
  views: readonly QueueView[],
  priorityQueues: readonly PriorityQueue[],
): readonly (readonly QueueView[])[] {
  if (priorityQueues.length === 0) return [views];
  const priorities = new Map(priorityQueues.map(({ queueId, priority }) => [queueId, priority]));
  const ofPriority = views.filter(({ queueId }) => priorities.has(queueId));
  const priorityOf = ({ queueId }: QueueView): number => priorities.get(queueId) ?? 0;
  ofPriority.sort((a, b) => priorityOf(b) - priorityOf(a));
  const others = views.filter(({ queueId }) => !priorities.has(queueId));
  return [...ofPriority.map((view) => [view]), others];
}

/**
 * Builds the plan of one poll. Invariant: the picks stay within `countMax`, and within `batchSizeBytesMax` unless there
 * is only one.
 */
class Planner {
  readonly #viewCount: number;
  /** The queues of the priority that is being planned. */
  #views: readonly QueueView[] = [];
  readonly #options: PlanOptions;
  readonly #picks: PickedMessage[] = [];
  readonly #touched = new Set<QueueView>();
  readonly #passedCounts = new Map<number, number>();
  /** Message groups whose waiting messages have changed. */
  readonly #reordered = new Map<QueueView, Set<number>>();
  readonly #unread: QueueUnit[] = [];
  readonly #stoppedIn: QueueView[] = [];
  readonly #passedOn = new Map<number, PassedOn>();
  readonly #claims = new Map<number, { queueOffset: QueueOffset; claim: Claim }>();
  #pickedBytes = 0;
  #scansLeft: number = CONSUME_LIMITS.scannedUnitsMax;
  /** A message did not fit. */
  isFull = false;

  constructor(viewCount: number, options: PlanOptions) {
    this.#viewCount = viewCount;
    this.#options = options;
  }

  take(views: readonly QueueView[]): void {
    const start = views.length === 0 ? 0 : this.#options.startQueue % views.length;
    this.#views = [...views.slice(start), ...views.slice(0, start)];
    this.#takeDue();
    this.#takeReady();
    this.#takeNew();
  }

  takeRation(views: readonly QueueView[], { heldCount }: Ration): void {
    this.takeSuspects(views, (takenCount, due) => heldCount + takenCount < heldMaxOf(due));
  }

  /**
   * Takes the suspects with the fewest crashes and attempts first, since they are the least likely to crash the
   * consumer.
   */
  takeSuspects(
    views: readonly QueueView[],
    hasRoom: (takenCount: number, due: Redelivery) => boolean,
  ): void {
    const taken = new Set(
      this.#picks.flatMap(({ again }) => (again && isRationed(again) ? again : [])),
    );
    const suspects: { view: QueueView; due: Redelivery; dueBeforeCount: number }[] = [];
    for (const view of this.isFull ? [] : views) {
      view.due.forEach((due, dueBeforeCount) => {
        if (isRationed(due) && hasRoom(taken.size, due))
          suspects.push({ view, due, dueBeforeCount });
      });
    }
    if (suspects.length === 0) return;
    suspects.sort((a, b) => a.due.crashCount - b.due.crashCount || a.due.attempt - b.due.attempt);
    for (const { view, due, dueBeforeCount } of suspects) {
      if (this.isFull || !hasRoom(taken.size, due)) break;
      if (this.#takeAgain(view, due, dueBeforeCount)) taken.add(due);
    }
    for (const view of views) view.due = view.due.filter((due) => !taken.has(due));
  }

  #takeDue(): void {
    for (const view of this.#views) {
      const kept: Redelivery[] = [];
      for (const due of view.due) {
        const isTaken =
          !isRationed(due) &&
          this.#picks.length < this.#options.countMax &&
          (this.#takeAgain(view, due, kept.length) || this.#dropLeft(view, due));
        if (!isTaken) kept.push(due);
      }
      view.due = kept;
    }
  }

  #takeAgain(view: QueueView, again: Redelivery, dueBeforeCount: number): boolean {
    const [{ queueId }, { queueOffset }] = [view, again.expired];
    const unit = this.#unit(view, queueOffset);
    const isTaken =
      unit !== null &&
      !this.#isBlocked(view, dueBeforeCount) &&
      this.#isWanted(unit) &&
      view.order.mayTakeAgain(unit.orderKey, again.expired) &&
      this.#mayMatch(unit) === true &&
      !this.#options.isPassedOver(queueId, queueOffset) &&
      this.#pick(view, { queueId, queueOffset, unit, attempt: again.attempt, again });
    if (isTaken) this.#touched.add(view);
    return isTaken;
  }

  /** Filters out a message that was left for a member which has gone. @returns whether it did */
  #dropLeft(view: QueueView, { expired }: Redelivery): boolean {
    const unit = isLeft(expired) ? this.#unit(view, expired.queueOffset) : null;
    if (unit === null || this.#options.matcher.glance(unit) !== false) return false;
    if (this.#isClaimed(view, expired.queueOffset, unit) || this.#stopsAt(view, unit)) return false;
    this.#passOn(view, 'unwanted', expired.queueOffset);
    // The next message in queue order may lie outside the due window, so block the queue for this round.
    if (view.isCut) view.isBusy = true;
    return true;
  }

  #isClaimed({ queueId }: QueueView, queueOffset: QueueOffset, unit: QueueUnit): boolean {
    const claim = this.#options.matcher.claimOn?.(unit) ?? null;
    if (claim !== null && !this.#claims.has(queueId))
      this.#claims.set(queueId, { queueOffset, claim });
    return claim !== null;
  }

  /** Leaves the next message for another member. @returns false if the queue has to wait for that member */
  #leave(view: QueueView, { orderKey }: QueueUnit): boolean {
    if (this.#options.isInQueueOrder) return false;
    if (orderKey !== NO_ORDER) {
      this.#hold(view, orderKey);
      return true;
    }
    const leftCount = this.#passedOn.get(view.queueId)?.left?.length ?? 0;
    if (view.dueCount() + leftCount >= MEMBER_FILTERS.leftMax) return false;
    this.#passOn(view, 'left', view.nextOffset);
    view.isBusy = true;
    this.#advance(view);
    return true;
  }

  #passOn(view: QueueView, kind: keyof PassedOn, queueOffset: QueueOffset): void {
    const passed = this.#passedOn.get(view.queueId) ?? {};
    this.#passedOn.set(view.queueId, passed);
    passed[kind] ??= [];
    passed[kind].push({ queueOffset });
    this.#touched.add(view);
  }

  #hold(view: QueueView, orderKey: number): void {
    view.order.hold(orderKey, view.nextOffset);
    view.hasWaiting ||= view.order.mayTake(orderKey);
    this.#noteOrder(view, orderKey);
    this.#advance(view);
  }

  /** Takes the first waiting message of each message group that the filter accepts. */
  #takeReady(): void {
    const { only } = this.#options;
    for (const view of this.#views) {
      for (const { orderKey } of view.order.ready(only)) {
        if (this.#isBlocked(view, view.due.length)) break;
        if (this.#unread.length > this.#options.lookAhead) return;
        while (!this.#isBlocked(view, view.due.length) && view.order.mayTake(orderKey)) {
          const waiting = view.order.waiting(orderKey);
          if (waiting === null || this.#waitsForSpan(view, waiting.firstOffset, orderKey)) break;
          if (this.#isUndecided(view, waiting)) break;
          if (!this.#takeWaiting(view, waiting)) return;
        }
      }
    }
  }

  #takeNew(): void {
    const heads: Head[] = [];
    for (const view of this.#views) {
      const unit = this.#findHead(view);
      if (unit !== null) heads.push({ view, unit });
    }
    while (heads.length > 0) {
      const head = oldestMovedLast(heads);
      const { view, unit } = head;
      const { queueId, nextOffset: queueOffset } = view;
      if (!this.#pick(view, { queueId, queueOffset, unit, attempt: 1, again: null })) return;
      view.order.take(unit.orderKey);
      this.#advance(view);
      const next = this.#findHead(view);
      if (next === null) heads.pop();
      else head.unit = next;
    }
  }

  plan(): DeliveryPlan {
    return {
      picks: this.#picks,
      sizeBytes: this.#pickedBytes,
      nextOffsets: new Map([...this.#touched].map((view) => [view.queueId, view.nextOffset])),
      passedCounts: this.#passedCounts,
      waiting: new Map(
        [...this.#reordered].map(([view, keys]) => [
          view.queueId,
          view.order.changed(keys, view.nextOffset),
        ]),
      ),
      unread: this.#unread,
      stoppedIn: this.#stoppedIn,
      passedOn: this.#passedOn,
      claims: this.#claims,
    };
  }

  #isUndecided(view: QueueView, { firstOffset }: WaitingMessages): boolean {
    const unit = this.#unit(view, firstOffset);
    if (unit === null) return false;
    const mayMatch = this.#mayMatch(unit);
    if (mayMatch !== false) return mayMatch === null;
    return this.#isClaimed(view, firstOffset, unit) || this.#stopsAt(view, unit);
  }

  /** @param unit a message that the filter rejects */
  #stopsAt(view: QueueView, { physicalOffset }: QueueUnit): boolean {
    if (physicalOffset < this.#options.skipEnd) return false;
    if (this.#stoppedIn.at(-1) !== view) this.#stoppedIn.push(view);
    return true;
  }

  /**
   * Takes or filters out the first waiting message.
   * @returns false if the answer is full or the scan limit is reached
   */
  #takeWaiting(view: QueueView, waiting: WaitingMessages): boolean {
    if (this.#scansLeft === 0) return false;
    this.#scansLeft--;
    const { queueId, order } = view;
    const { orderKey, firstOffset: queueOffset } = waiting;
    const unit = this.#unit(view, queueOffset);
    if (unit !== null && this.#mayMatch(unit) === true) {
      if (!this.#pick(view, { queueId, queueOffset, unit, attempt: 1, again: null })) return false;
      order.take(orderKey);
    }
    order.leaveFirst(waiting);
    this.#noteOrder(view, orderKey);
    return true;
  }

  /** Moves the view to the next message that may match. */
  #findHead(view: QueueView): QueueUnit | null {
    if (this.#isBlocked(view, view.due.length)) return null;
    while (view.nextOffset < view.end && this.#scansLeft > 0) {
      this.#scansLeft--;
      const unit = this.#unit(view, view.nextOffset);
      if (unit === null) {
        const { state, topic } = this.#options;
        const at = state.messageFrom(topic, view.queueId, view.nextOffset + 1);
        this.#advance(view, Math.min(at, view.end) - view.nextOffset);
        continue;
      }
      const isGated = this.#waitsForSpan(view, view.nextOffset, ANY_KEY);
      if (isGated && isOrdered(unit, this.#options.isInQueueOrder)) return null;
      if (this.#hasToWait(view, unit)) {
        this.#hold(view, unit.orderKey);
        continue;
      }
      const mayMatch = this.#mayMatch(unit);
      if (mayMatch === null) {
        this.#lookAhead(view);
        return null;
      }
      if (mayMatch) return unit;
      if (this.#isClaimed(view, view.nextOffset, unit)) {
        if (this.#leave(view, unit)) continue;
        return null;
      }
      if (this.#stopsAt(view, unit)) return null;
      this.#advance(view);
    }
    const isComing = view.nextOffset >= view.end && view.nextOffset < view.comingEnd;
    return (isComing && this.#options.coming?.(view.queueId, view.nextOffset)) || null;
  }

  /** Requests the messages after an unread one too, since they will be needed soon. */
  #lookAhead(view: QueueView): void {
    const count = Math.ceil(this.#options.lookAhead / this.#viewCount);
    const end = Math.min(view.end, view.nextOffset + count);
    for (let at = advance(view.nextOffset, 1); at < end; at = advance(at, 1)) {
      const unit = this.#unit(view, at);
      if (unit !== null) this.#mayMatch(unit);
    }
  }

  /** @param dueBeforeCount expired deliveries that precede the message in question */
  #isBlocked(view: QueueView, dueBeforeCount: number): boolean {
    return this.#options.isInQueueOrder && (view.isBusy || dueBeforeCount > 0);
  }

  #isWanted({ orderKey }: QueueUnit): boolean {
    const { only } = this.#options;
    return only === null || orderKey === NO_ORDER || only.has(orderKey);
  }

  #waitsForSpan({ opening, orderedEnd }: QueueView, at: QueueOffset, orderKey: number): boolean {
    return waitsForSpan(
      orderedEnd,
      this.#options.isInQueueOrder ? undefined : opening,
      at,
      orderKey,
    );
  }

  #hasToWait(view: QueueView, unit: QueueUnit): boolean {
    const { nextOffset, order } = view;
    const { orderKey } = unit;
    if (orderKey === NO_ORDER) return false;
    if (!this.#isWanted(unit) || this.#waitsForSpan(view, nextOffset, orderKey)) return true;
    return order.waiting(orderKey) !== null || !order.mayTake(orderKey);
  }

  #noteOrder(view: QueueView, orderKey: number): void {
    this.#touched.add(view);
    const keys = this.#reordered.get(view);
    if (keys === undefined) this.#reordered.set(view, new Set([orderKey]));
    else keys.add(orderKey);
  }

  #advance(view: QueueView, count = 1): void {
    view.nextOffset = advance(view.nextOffset, count);
    this.#touched.add(view);
    const { queueId } = view;
    this.#passedCounts.set(queueId, (this.#passedCounts.get(queueId) ?? 0) + count);
  }

  #mayMatch(unit: QueueUnit): boolean | null {
    const mayMatch = this.#options.matcher.glance(unit);
    if (mayMatch === null) this.#unread.push(unit);
    return mayMatch;
  }

  /** @returns false when the answer is full */
  #pick(view: QueueView, message: PickedMessage): boolean {
    const sizeBytes = this.#pickedBytes + message.unit.sizeBytes;
    const isTooLarge = this.#picks.length > 0 && sizeBytes > CONSUME_LIMITS.batchSizeBytesMax;
    if (isTooLarge || this.#picks.length >= this.#options.countMax) {
      this.isFull = true;
      return false;
    }
    this.#pickedBytes = sizeBytes;
    this.#picks.push(message);
    view.isBusy = true;
    return true;
  }

  #unit(view: QueueView, at: QueueOffset): QueueUnit | null {
    return this.#options.state.queueUnit(this.#options.topic, view.queueId, at);
  }
}

/** Returns the oldest head, the first on a tie, and moves it to the end of the list, so that tied queues take turns. */
function oldestMovedLast(heads: Head[]): Head {
  // The list is not empty, and all indexes are below its length.
  let found = 0;
  for (let at = 1; at < heads.length; at++)
    if (heads[at]!.unit.storeTimestampMs < heads[found]!.unit.storeTimestampMs) found = at;
  const head = heads[found]!;
  for (let at = found + 1; at < heads.length; at++) heads[at - 1] = heads[at]!;
  heads[heads.length - 1] = head;
  return head;
}
