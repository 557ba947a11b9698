/**
 * Held messages: in the log, and not in any queue of their topic yet. Each waits for something that the leader
 * decides at a given time: to be delivered, or to ask its producer (a transaction). The leader's decision is a
 * command; one that delivers travels with the real message in one entry.
 *
 * Invariants:
 * - As long as a hold waits, its message is at or behind the start of the log (log-start/commands.ts).
 * - Only the next time of each topic and kind is in memory: a million holds cost what ten do.
 * - Outside `apply` the rows of counts are right: an entry that changes a thousand holds writes them once.
 */
import { assert } from '../../../../base/assert.ts';
import { advance, type PhysicalOffset } from '../../../../base/units.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { DueOrder } from '../due-order.ts';
import { RowTable } from '../row-table.ts';
import type { TopicTable } from '../topics/topic-table.ts';
import { type HeldRow, heldMessages, holdCounts, holdsByTime, movedHolds } from './hold-forms.ts';

/** What a hold waits for. The numbers are stored in the log and never change. */
export const HOLD_KIND = {
  /** Its time, when it is delivered. */
  delivery: 1,
  /** The decision of its producer, who is asked at given times. */
  transaction: 2,
  /** Its removal. Until then its outcome answers repeated requests. */
  ended: 3,
  /** The decision of its producer or of an operator. The producer is no longer asked. */
  parked: 4,
} as const;
export type HoldKind = (typeof HOLD_KIND)[keyof typeof HOLD_KIND];

/**
 * `holdId` is where the message was first written: its name for ever. `physicalOffset` is where it lies. `dueMs` is
 * when the leader has to do something about it, `rounds` how often that was put off. `outcome` is empty while it
 * waits; then it is a word of its service.
 */
export type Hold = Omit<HeldRow, 'topicNumber'>;

/** Where a hold is in the order of time. */
export type DuePlace = Pick<Hold, 'dueMs' | 'holdId'>;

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
  /** By kind; the references are numbers of topics. */
  readonly #next = new Map<number, DueOrder>();
  /** By kind; without deleted topics. */
  readonly #totals = new Map<number, number>();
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
    // What lies there may be another message, which was carried there.
    const first = this.#held.get({ topicNumber, physicalOffset: holdId });
    if (first?.holdId === holdId) return { ...first, physicalOffset: holdId };
    const physicalOffset = this.#moved.get({ topicNumber, holdId })?.physicalOffset;
    if (physicalOffset === undefined) return null;
    const row = this.#held.get({ topicNumber, physicalOffset });
    assert(row?.holdId === holdId, 'a moved hold is where it was moved to');
    return { ...row, physicalOffset };
  }

  nameAt(topicNumber: number, physicalOffset: PhysicalOffset): PhysicalOffset | null {
    return this.#held.get({ topicNumber, physicalOffset })?.holdId ?? null;
  }

  /** Numbers of topics that have any, also of deleted ones. */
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
    this.#countBy(topicNumber, holdKind, 1);
    this.#orderOf(holdKind).expect(String(topicNumber), dueMs);
  }

  /** The message was written again, and lies there from now on. */
  move(topicNumber: number, hold: Hold, physicalOffset: PhysicalOffset): void {
    this.#held.delete({ topicNumber, physicalOffset: hold.physicalOffset });
    this.#held.put({ topicNumber, ...hold, physicalOffset });
    this.#moved.put({ topicNumber, holdId: hold.holdId, physicalOffset });
  }

  /** It waits for something else, or for another time. */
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
    for (const { dueMs } of this.#byTime.rows({ topicNumber, holdKind })) return dueMs;
    return null;
  }

  /** Nothing of any topic is due earlier; null: nothing waits. */
  earliestMs(holdKind: HoldKind): number | null {
    return this.#orderOf(holdKind).firstMs;
  }

  /** Numbers of topics, also of deleted ones, in which one is due at this moment or before. */
  topicsDue(holdKind: HoldKind, atMs: number): readonly number[] {
    const order = this.#orderOf(holdKind);
    return order.until(atMs).flatMap((reference) => {
      const dueMs = this.nextDueMs(Number(reference), holdKind);
      order.set(reference, dueMs);
      return dueMs === null || dueMs > atMs ? [] : [Number(reference)];
    });
  }

  /** The earliest first; with `after`, those behind that place. */
  due(
    topicNumber: number,
    holdKind: HoldKind,
    atMs: number,
    countMax: number,
    after: DuePlace | null = null,
  ): readonly Hold[] {
    const ids: PhysicalOffset[] = [];
    const first = { topicNumber, holdKind };
    const from = after && { ...first, dueMs: after.dueMs, holdId: advance(after.holdId, 1) };
    for (const { dueMs, holdId } of this.#byTime.rows(first, from ?? undefined)) {
      if (dueMs > atMs || ids.length === countMax) break;
      ids.push(holdId);
    }
    return ids.map((holdId) => {
      const hold = this.get(topicNumber, holdId);
      assert(hold !== null, 'what has a time is held', () => ({ topicNumber, holdId }));
      return hold;
    });
  }

  /** Open holds whose message lies before the offset, in log order. */
  before(topicNumber: number, offset: number, countMax: number): readonly Hold[] {
    const found: Hold[] = [];
    for (const { topicNumber: _, ...hold } of this.#held.rows({ topicNumber })) {
      if (hold.physicalOffset >= offset || found.length === countMax) break;
      if (hold.holdKind !== HOLD_KIND.ended) found.push(hold);
    }
    return found;
  }

  /** In the order of the log, the first that needs its message. */
  first(topicNumber: number): Hold | null {
    return this.before(topicNumber, Number.MAX_SAFE_INTEGER, 1)[0] ?? null;
  }

  /** The topic is deleted; its rows are purged like all others. */
  drop(topicNumber: number): void {
    this.settle();
    for (const order of this.#next.values()) order.set(String(topicNumber), null);
    for (const { holdKind, count } of this.#counts.rows({ topicNumber })) {
      this.#addTotal(holdKind, -count);
    }
  }

  /** Writes the counts that have changed; at the end of each entry. */
  settle(): void {
    if (this.#countChanges.length === 0) return;
    for (const { topicNumber, holdKind, change } of this.#countChanges) {
      const count = (this.#counts.get({ topicNumber, holdKind })?.count ?? 0) + change;
      if (count === 0) this.#counts.delete({ topicNumber, holdKind });
      else this.#counts.put({ topicNumber, holdKind, count });
    }
    this.#countChanges = [];
  }

  #leave(topicNumber: number, { holdId, holdKind, dueMs }: Hold): void {
    this.#byTime.delete({ topicNumber, holdKind, dueMs, holdId });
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
