/** A consumer group's deliveries in flight in one queue, found by offset and by deadline. Rows are the truth: in-flight-row.ts. */
import { OffsetMap } from '../../../../base/offset-map.ts';
import type { QueueOffset } from '../../../../base/units.ts';
import { RUN_OFFSETS_MAX } from '../../limits.ts';
import { SortedList } from '../sorted-list.ts';
import type { InFlight } from '../values.ts';
import type { DeliverCommand, Delivery } from './formats.ts';

/** A place in the order of deadlines. */
export type DuePlace = Pick<InFlight, 'invisibleUntilMs' | 'queueOffset'>;

export interface DuePage {
  readonly deliveries: readonly InFlight[];
  /** Where the next page begins; null if no more are due. */
  readonly next: DuePlace | null;
}

/** Valid until the next entry is applied. */
export interface DeliveriesView extends Iterable<InFlight> {
  readonly length: number;
  /** The lowest offset in flight. */
  readonly first: QueueOffset | null;
  /** The earliest deadline. */
  readonly firstDueMs: number | null;
  at(queueOffset: QueueOffset): InFlight | null;
  /** The id of `at`, without making the delivery. */
  idAt(queueOffset: QueueOffset): string | null;
  between(from: QueueOffset, to: number): readonly InFlight[];
  /** Deliveries whose invisible time ends at or before this time, earliest first. A page may exceed `countMax` by a run. */
  duePage(atMs: number, from: DuePlace | null, countMax: number): DuePage;
  /** Deliveries whose invisible time ends after this time. */
  invisibleAt(atMs: number): Iterable<InFlight>;
  /** Those of them that are suspects. */
  suspectsAt(atMs: number): Iterable<InFlight>;
  /** The first deadline after this time; null if there is none. */
  nextDueAfter(atMs: number): number | null;
}

/** The number of the delivery that follows this one. */
export function nextAttemptOf({ attempt, isSuspended }: InFlight): number {
  return isSuspended ? attempt : attempt + 1;
}

export function deliveredBy(
  command: DeliverCommand,
  { attempt, deliveryId, doubts, isSuspect }: Delivery,
  queueOffset: QueueOffset,
  earlier: InFlight | null,
): InFlight {
  const delivery = {
    queueOffset,
    deliveryId,
    attempt,
    invisibleUntilMs: command.invisibleUntilMs,
    clientId: command.clientId,
    autoRenew: command.autoRenew,
    attemptId: command.attemptId,
    firstDeliveredAtMs: earlier?.firstDeliveredAtMs ?? command.atMs,
    relay: command.relay,
    isSuspended: false,
  };
  const marked = isSuspect ? { ...delivery, isSuspect } : delivery;
  return doubts ? { ...marked, doubts } : marked;
}

export interface GivenAgain {
  readonly queueOffset: QueueOffset;
  readonly attempts: number;
  readonly atMs: number;
}

/** Id of a delivery that no consumer has. The ids of consumers' deliveries contain a dot. */
const NOBODY = 'replay';

/** A delivery that is due at once, for whichever consumer asks next. */
export function unclaimedDelivery({ attempts, atMs, queueOffset }: GivenAgain): InFlight {
  return {
    queueOffset,
    attempt: attempts,
    deliveryId: NOBODY,
    clientId: '',
    attemptId: '',
    invisibleUntilMs: atMs,
    autoRenew: false,
    firstDeliveredAtMs: atMs,
    relay: '',
    isSuspended: false,
  };
}

/** Id of a message that was never delivered, because the member that came to it had another filter. */
const LEFT = 'left';

export function leftDelivery(queueOffset: QueueOffset, atMs: number): InFlight {
  return { ...unclaimedDelivery({ attempts: 0, atMs, queueOffset }), deliveryId: LEFT };
}

export function isLeft({ deliveryId }: InFlight): boolean {
  return deliveryId === LEFT;
}

/** Deliveries that differ only in their offset. Runs may interleave. */
export interface Run {
  /** Any one of them, which may have ended. */
  readonly shared: InFlight;
  /** Ascending and never empty. */
  offsets: QueueOffset[];
}

function firstOf({ offsets }: Run): QueueOffset {
  return offsets[0]!; // never empty
}

export function lastOf({ offsets }: Run): QueueOffset {
  return offsets[offsets.length - 1]!; // never empty
}

export function mayJoin(run: Run, next: Delivery, queueOffset: QueueOffset): boolean {
  const { attempt, deliveryId, doubts, isSuspect } = run.shared;
  return (
    next.deliveryId === deliveryId &&
    next.attempt === attempt &&
    next.isSuspect === isSuspect &&
    (next.doubts ?? doubts) === undefined &&
    queueOffset > lastOf(run) &&
    queueOffset - firstOf(run) < RUN_OFFSETS_MAX
  );
}

function memberOf({ shared }: Run, queueOffset: QueueOffset): InFlight {
  return shared.queueOffset === queueOffset ? shared : { ...shared, queueOffset };
}

export function membersOf(run: Run): readonly InFlight[] {
  return run.offsets.map((queueOffset) => memberOf(run, queueOffset));
}

/** A search bound, with only the fields that are compared. */
function boundAt(queueOffset: number, invisibleUntilMs = 0): Run {
  return { shared: { invisibleUntilMs }, offsets: [queueOffset] } as Run;
}

function byDeadline(a: Run, b: Run): number {
  return a.shared.invisibleUntilMs - b.shared.invisibleUntilMs || firstOf(a) - firstOf(b);
}

function* membersAfter(runs: SortedList<Run>, atMs: number): Generator<InFlight> {
  for (const run of runs.from(boundAt(Infinity, atMs))) yield* membersOf(run);
}

export class Deliveries implements DeliveriesView {
  readonly #byOffset = new OffsetMap<Run>();
  readonly #byFirst = new SortedList<Run>((a, b) => firstOf(a) - firstOf(b));
  readonly #byDeadline = new SortedList<Run>(byDeadline);
  readonly #suspects = new SortedList<Run>(byDeadline);

  get length(): number {
    return this.#byOffset.size;
  }

  get first(): QueueOffset | null {
    return this.#byFirst.first?.offsets[0] ?? null;
  }

  get firstDueMs(): number | null {
    return this.#byDeadline.first?.shared.invisibleUntilMs ?? null;
  }

  runAt(queueOffset: QueueOffset): Run | null {
    return this.#byOffset.get(queueOffset) ?? null;
  }

  at(queueOffset: QueueOffset): InFlight | null {
    const run = this.runAt(queueOffset);
    return run === null ? null : memberOf(run, queueOffset);
  }

  idAt(queueOffset: QueueOffset): string | null {
    return this.runAt(queueOffset)?.shared.deliveryId ?? null;
  }

  /** None of its offsets is in flight. */
  add(run: Run): void {
    for (const queueOffset of run.offsets) this.#byOffset.set(queueOffset, run);
    this.#index(run);
  }

  #index(run: Run): void {
    this.#byFirst.add(run);
    this.#byDeadline.add(run);
    if (run.shared.isSuspect) this.#suspects.add(run);
  }

  /** @param offsets distinct members of the run. @returns whether any is left */
  remove(run: Run, offsets: readonly QueueOffset[]): boolean {
    for (const queueOffset of offsets) this.#byOffset.delete(queueOffset);
    this.#byFirst.remove(run);
    this.#byDeadline.remove(run);
    if (run.shared.isSuspect) this.#suspects.remove(run);
    if (offsets.length === run.offsets.length) return false;
    run.offsets = run.offsets.filter((each) => !offsets.includes(each));
    this.#index(run);
    return true;
  }

  /** The deliveries with from <= offset < to, ascending. */
  between(from: number, to: number): readonly InFlight[] {
    const found: InFlight[] = [];
    for (const run of this.#byFirst.from(boundAt(from - RUN_OFFSETS_MAX))) {
      if (firstOf(run) >= to) break;
      for (const at of run.offsets) if (at >= from && at < to) found.push(memberOf(run, at));
    }
    return found.sort((a, b) => a.queueOffset - b.queueOffset);
  }

  duePage(atMs: number, from: DuePlace | null, countMax: number): DuePage {
    const deliveries: InFlight[] = [];
    const all = this.#byDeadline;
    const runs = from === null ? all : all.from(boundAt(from.queueOffset, from.invisibleUntilMs));
    for (const run of runs) {
      const { invisibleUntilMs } = run.shared;
      if (invisibleUntilMs > atMs) break;
      if (deliveries.length >= countMax)
        return { deliveries, next: { invisibleUntilMs, queueOffset: firstOf(run) } };
      for (const queueOffset of run.offsets) deliveries.push(memberOf(run, queueOffset));
    }
    return { deliveries, next: null };
  }

  invisibleAt(atMs: number): Iterable<InFlight> {
    return membersAfter(this.#byDeadline, atMs);
  }

  suspectsAt(atMs: number): Iterable<InFlight> {
    return membersAfter(this.#suspects, atMs);
  }

  nextDueAfter(atMs: number): number | null {
    const { firstDueMs } = this;
    if (firstDueMs === null || firstDueMs > atMs) return firstDueMs;
    const [next] = this.#byDeadline.from(boundAt(Infinity, atMs));
    return next?.shared.invisibleUntilMs ?? null;
  }

  [Symbol.iterator](): Iterator<InFlight> {
    return this.between(0, Infinity).values();
  }
}
