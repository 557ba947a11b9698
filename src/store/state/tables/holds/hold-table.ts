/**
 * Held messages: in the log, and not in any queue of their topic yet. Each waits for something that the leader
 * decides at a given time: to be delivered, or to ask its producer (a transaction). The leader's decision is a
 * command; one that delivers travels with the real message in one entry.
 *
 * Invariants:
 * - As long as a hold waits, its message is at or behind the start of the log (log-start/commands.ts).
 * - Memory has the next time of each topic and kind, and the batch that is being delivered: a million holds cost what ten do.
 * - Searches start at remembered fronts, so they do not pass deleted or ended rows again. The fronts change no result.
 * - Outside `apply` the rows of counts are right: an entry that changes a thousand holds writes them once.
 */
import { assert } from '../../../../base/assert.ts';
import { advance, PhysicalOffset } from '../../../../base/units.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { DueOrder } from '../due-order.ts';
import { RowTable } from '../row-table.ts';
import type { TopicTable } from '../topics/topic-table.ts';
import { EarliestHolds } from './earliest-holds.ts';
import {
  type DuePlace,
  type Hold,
  heldMessages,
  holdCounts,
  holdsByTime,
  movedHolds,
} from './hold-forms.ts';

/** What a hold waits for. The numbers are stored in the log and never change. */
export const HOLD_KIND = {
  /** The hold waits for its delivery time. */
  delivery: 1,
  /** The hold waits for the decision of its producer, who is asked at given times. */
  transaction: 2,
  /** The hold waits for its removal. Until then its outcome answers repeated requests. */
  ended: 3,
  /** The hold waits for the decision of its producer or of an operator. The producer is no longer asked. */
  parked: 4,
  /** The hold waits for the broker group that owns its queue (features/holds/outbound.ts). */
  outbound: 5,
} as const;
export type HoldKind = (typeof HOLD_KIND)[keyof typeof HOLD_KIND];

export type { DuePlace, Hold };

/** Where the searches in one topic start. */
interface Fronts {
  readonly byKind: Map<number, EarliestHolds>;
  /** No open hold lies before this offset. New and moved holds lie at the end of the log. */
  openFrom: PhysicalOffset;
}

interface CountChange {
  readonly topicNumber: number;
  readonly holdKind: number;
  change: number;
}

export class HoldTable {
  readonly #held: RowTable<typeof heldMessages.keyColumns, typeof heldMessages.valueColumns>;
  readonly #byTime: RowTable<typeof holdsByTime.keyColumns, typeof holdsByTime.valueColumns>;
  readonly #moved: RowTable<typeof movedHolds.keyColumns, typeof movedHolds.valueColumns>;
  readonly #counts: RowTable<typeof holdCounts.keyColumns, typeof holdCounts.valueColumns>;
  /** The next due times, by kind. The references are topic numbers. */
  readonly #next = new Map<number, DueOrder>();
  /** The number of holds by kind, without those of deleted topics. */
  readonly #totals = new Map<number, number>();
  /** The fronts by topic number. */
  readonly #fronts = new Map<number, Fronts>();
  /** Changes by the entry that is being applied, until `settle` writes them. */
  #countChanges: CountChange[] = [];

  constructor(overlay: Overlay, rows: RowWriter, topics: Pick<TopicTable, 'byNumber'>) {
    this.#held = new RowTable(heldMessages, overlay, rows);
    this.#byTime = new RowTable(holdsByTime, overlay, rows);
    this.#moved = new RowTable(movedHolds, overlay, rows);
    this.#counts = new RowTable(holdCounts, overlay, rows);
    for (const { topicNumber, holdKind, count } of this.#counts.rows()) {
      if (topics.byNumber(topicNumber) === null) continue;
      this.#addTotal(holdKind, count);
      this.#orderOf(holdKind).set(String(topicNumber), this.nextDueMs(topicNumber, holdKind));
    }
  }

  get(topicNumber: number, holdId: PhysicalOffset): Hold | null {
    const listed = this.#knownFront(topicNumber, HOLD_KIND.delivery)?.get(holdId);
    if (listed !== undefined) return listed;
    // The row at the hold id may belong to another message, which was carried there.
    const first = this.#held.get({ topicNumber, physicalOffset: holdId });
    if (first?.holdId === holdId) return holdOf(first, holdId);
    const physicalOffset = this.#moved.get({ topicNumber, holdId })?.physicalOffset;
    if (physicalOffset === undefined) return null;
    const row = this.#held.get({ topicNumber, physicalOffset });
    assert(row?.holdId === holdId, 'a moved hold is where it was moved to');
    return holdOf(row, physicalOffset);
  }

  /** Brings the pages of `get` into memory, on another thread. @throws ViewRevoked */
  async warm(topicNumber: number, holdId: PhysicalOffset): Promise<void> {
    const name = { topicNumber, holdId, physicalOffset: holdId };
    await Promise.all([this.#held.warm(name), this.#moved.warm(name)]);
    const physicalOffset = this.#moved.get(name)?.physicalOffset;
    if (physicalOffset !== undefined) await this.#held.warm({ topicNumber, physicalOffset });
  }

  nameAt(topicNumber: number, physicalOffset: PhysicalOffset): PhysicalOffset | null {
    return this.#held.get({ topicNumber, physicalOffset })?.holdId ?? null;
  }

  /** Numbers of the topics that have holds, including deleted topics. */
  topicNumbers(): readonly number[] {
    this.settle();
    return [...new Set([...this.#counts.rows()].map(({ topicNumber }) => topicNumber))];
  }

  count(topicNumber: number, holdKind: HoldKind): number {
    return this.#counts.get({ topicNumber, holdKind })?.count ?? 0;
  }

  total(holdKind: HoldKind): number {
    return this.#totals.get(holdKind) ?? 0;
  }

  add(topicNumber: number, hold: Hold): void {
    this.#held.put({ topicNumber, ...hold });
    const { holdId, holdKind, dueMs } = hold;
    this.#byTime.put({ topicNumber, holdKind, dueMs, holdId });
    this.#knownFront(topicNumber, holdKind)?.onAdded(hold);
    this.#countBy(topicNumber, holdKind, 1);
    this.#orderOf(holdKind).expect(String(topicNumber), dueMs);
  }

  /** Notes that the message was written again, and now lies at `physicalOffset`. */
  move(topicNumber: number, hold: Hold, physicalOffset: PhysicalOffset): void {
    this.#held.delete({ topicNumber, physicalOffset: hold.physicalOffset });
    this.#held.put({ topicNumber, ...hold, physicalOffset });
    this.#moved.put({ topicNumber, holdId: hold.holdId, physicalOffset });
    this.#knownFront(topicNumber, hold.holdKind)?.onMoved(holdOf(hold, physicalOffset));
  }

  /** Makes the hold wait for something else, or for another time. */
  change(topicNumber: number, hold: Hold, changes: Partial<Omit<Hold, 'holdId'>>): void {
    this.#leave(topicNumber, hold);
    this.add(topicNumber, { ...hold, ...changes });
  }

  remove(topicNumber: number, hold: Hold): void {
    const { holdId, physicalOffset } = hold;
    this.#held.delete({ topicNumber, physicalOffset });
    if (physicalOffset !== holdId) this.#moved.delete({ topicNumber, holdId });
    this.#leave(topicNumber, hold);
  }

  nextDueMs(topicNumber: number, holdKind: number): number | null {
    const front = this.#frontOf(topicNumber, holdKind);
    const [first] = this.#placesFrom(topicNumber, holdKind, front.from);
    front.onFirstFound(first);
    return first?.dueMs ?? null;
  }

  /** No hold of any topic is due before this time; null if none waits. */
  earliestMs(holdKind: HoldKind): number | null {
    return this.#orderOf(holdKind).firstMs;
  }

  /** Numbers of the topics, including deleted ones, with a hold that is due at or before this time. */
  topicsDue(holdKind: HoldKind, atMs: number): readonly number[] {
    const order = this.#orderOf(holdKind);
    return order.until(atMs).flatMap((reference) => {
      const dueMs = this.nextDueMs(Number(reference), holdKind);
      order.set(reference, dueMs);
      return dueMs === null || dueMs > atMs ? [] : [Number(reference)];
    });
  }

  /** The due holds, earliest first; with `after`, only those after that place. */
  due(
    topicNumber: number,
    holdKind: HoldKind,
    atMs: number,
    countMax: number,
    after: DuePlace | null = null,
  ): readonly Hold[] {
    const ids: PhysicalOffset[] = [];
    const front = this.#frontOf(topicNumber, holdKind);
    const from =
      after === null ? front.from : { dueMs: after.dueMs, holdId: advance(after.holdId, 1) };
    for (const { dueMs, holdId } of this.#placesFrom(topicNumber, holdKind, from)) {
      if (dueMs > atMs || ids.length === countMax) break;
      ids.push(holdId);
    }
    const holds = ids.map((holdId) => {
      const hold = this.get(topicNumber, holdId);
      assert(hold !== null, 'what has a time is held', () => ({ topicNumber, holdId }));
      return hold;
    });
    // Other kinds are also listed without being removed, and would stay in memory.
    if (after === null && holdKind === HOLD_KIND.delivery) front.onBatchFound(holds);
    return holds;
  }

  /** Open holds whose message lies before the offset, in log order. */
  before(topicNumber: number, offset: number, countMax: number): readonly Hold[] {
    const found: Hold[] = [];
    const fronts = this.#frontsOf(topicNumber);
    // Retention asks this of every topic in one turn.
    if (fronts.openFrom >= offset) return found;
    const from = { topicNumber, physicalOffset: fronts.openFrom };
    for (const row of this.#held.rows({ topicNumber }, from)) {
      if (found.length === 0) fronts.openFrom = row.physicalOffset;
      if (row.physicalOffset >= offset || found.length === countMax) break;
      if (row.holdKind !== HOLD_KIND.ended) found.push(holdOf(row, row.physicalOffset));
    }
    return found;
  }

  /** The first hold in log order that still needs its message. */
  first(topicNumber: number): Hold | null {
    return this.before(topicNumber, Number.MAX_SAFE_INTEGER, 1)[0] ?? null;
  }

  /** Called when the topic is deleted. Its rows are purged like all others. */
  drop(topicNumber: number): void {
    this.settle();
    this.#fronts.delete(topicNumber);
    for (const order of this.#next.values()) order.set(String(topicNumber), null);
    for (const { holdKind, count } of this.#counts.rows({ topicNumber })) {
      this.#addTotal(holdKind, -count);
    }
  }

  /** Writes the counts that have changed. Called at the end of each entry. */
  settle(): void {
    if (this.#countChanges.length === 0) return;
    for (const { topicNumber, holdKind, change } of this.#countChanges) {
      const count = (this.#counts.get({ topicNumber, holdKind })?.count ?? 0) + change;
      if (count === 0) this.#counts.delete({ topicNumber, holdKind });
      else this.#counts.put({ topicNumber, holdKind, count });
    }
    this.#countChanges = [];
  }

  #placesFrom(topicNumber: number, holdKind: number, from: DuePlace): Iterable<DuePlace> {
    const { dueMs, holdId } = from;
    return this.#byTime.rows({ topicNumber, holdKind }, { topicNumber, holdKind, dueMs, holdId });
  }

  #frontsOf(topicNumber: number): Fronts {
    const fronts = this.#fronts.get(topicNumber) ?? {
      byKind: new Map(),
      openFrom: PhysicalOffset(0),
    };
    this.#fronts.set(topicNumber, fronts);
    return fronts;
  }

  #frontOf(topicNumber: number, holdKind: number): EarliestHolds {
    const { byKind } = this.#frontsOf(topicNumber);
    const front = byKind.get(holdKind) ?? new EarliestHolds();
    byKind.set(holdKind, front);
    return front;
  }

  #knownFront(topicNumber: number, holdKind: number): EarliestHolds | undefined {
    return this.#fronts.get(topicNumber)?.byKind.get(holdKind);
  }

  #leave(topicNumber: number, { holdId, holdKind, dueMs }: Hold): void {
    this.#byTime.delete({ topicNumber, holdKind, dueMs, holdId });
    this.#knownFront(topicNumber, holdKind)?.onRemoved(holdId);
    this.#countBy(topicNumber, holdKind, -1);
  }

  #countBy(topicNumber: number, holdKind: number, change: 1 | -1): void {
    this.#addTotal(holdKind, change);
    const known = this.#countChanges.find(
      (each) => each.topicNumber === topicNumber && each.holdKind === holdKind,
    );
    if (known !== undefined) known.change += change;
    else this.#countChanges.push({ topicNumber, holdKind, change });
  }

  #addTotal(holdKind: number, change: number): void {
    this.#totals.set(holdKind, (this.#totals.get(holdKind) ?? 0) + change);
  }

  #orderOf(holdKind: number): DueOrder {
    const order = this.#next.get(holdKind) ?? new DueOrder();
    this.#next.set(holdKind, order);
    return order;
  }
}

/** Names each field, because a spread that adds one takes microseconds. */
function holdOf(row: Omit<Hold, 'physicalOffset'>, physicalOffset: PhysicalOffset): Hold {
  const { holdId, sizeBytes, holdKind, dueMs, rounds, outcome } = row;
  return { holdId, physicalOffset, sizeBytes, holdKind, dueMs, rounds, outcome };
}
