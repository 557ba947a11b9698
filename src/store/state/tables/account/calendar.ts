/**
 * The periods of the account. All accounts share them, so a day ends at one position of the log for all. Times come from
 * the records.
 *
 * Invariant: there is a period once the feature level of the account is active, and none before.
 */
import { assert } from '../../../../base/assert.ts';
import { DAY_MS } from '../../../../base/durations.ts';
import { dayOf } from '../../../../protocol/requests/account.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { RowTable } from '../row-table.ts';
import {
  type DayRule,
  dayRules,
  KEPT_PERIOD_COUNT,
  type Period,
  periods,
  slotOf,
  UTC_DAYS,
} from './forms.ts';

const NO_PERIOD: Period = { period: 0, day: 0, lossCount: 0, droppedUntilMs: 0 };
const DAY_MAX = 0xffff_ffff;

export class Calendar {
  readonly #rows: RowTable<typeof periods.keyColumns, typeof periods.valueColumns>;
  /** The kept periods, ascending; the last is the present one. */
  readonly #kept: Period[];
  readonly #ruleRows: RowTable<typeof dayRules.keyColumns, typeof dayRules.valueColumns>;
  #rules: readonly DayRule[];
  #present = NO_PERIOD;
  #dayEndMs = Number.POSITIVE_INFINITY;

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#rows = new RowTable(periods, overlay, rows);
    this.#ruleRows = new RowTable(dayRules, overlay, rows);
    this.#rules = [...this.#ruleRows.rows()];
    this.#kept = [...this.#rows.rows()]
      .map(({ slot: _, ...period }) => period)
      .sort((a, b) => a.period - b.period);
    const last = this.#kept.at(-1);
    if (last !== undefined) this.#enter(last);
  }

  /** The present period. Its number is 0 while nothing is counted. */
  get present(): Period {
    return this.#present;
  }

  /** Ascending. */
  get rules(): readonly DayRule[] {
    return this.#rules;
  }

  putRules(rules: readonly DayRule[]): void {
    this.#ruleRows.clear({});
    for (const rule of rules) this.#ruleRows.put(rule);
    this.#rules = [...this.#ruleRows.rows()];
    if (this.#present.period > 0) this.#enter(this.#present);
  }

  ruleOf(day: number): DayRule {
    return this.#rules.findLast(({ fromDay }) => fromDay <= day) ?? UTC_DAYS;
  }

  startOf(day: number): number {
    return (day - 1) * DAY_MS + this.ruleOf(day).startMs;
  }

  /** The day of this time, but never before the present period, which a clock that was ahead may have begun. */
  todayAt(atMs: number): number {
    return Math.max(this.#dayOf(atMs), this.#present.day);
  }

  #dayOf(atMs: number): number {
    const date = dayOf(atMs);
    const day = [date + 1, date].find((each) => this.startOf(each) <= atMs) ?? date - 1;
    return Math.max(0, Math.min(day, DAY_MAX));
  }

  begin(atMs: number): void {
    assert(this.#present.period === 0, 'the counting begins once');
    this.#open(atMs);
  }

  /**
   * Advances to a time that may be stale, or left over from a clock that was ahead (a queue's store times never fall). So
   * this never goes back, and never returns to a day that was left.
   */
  pass(atMs: number): void {
    if (atMs < this.#dayEndMs) return;
    const day = this.#dayOf(atMs);
    if (!this.#kept.some((each) => each.day === day)) this.#open(atMs);
  }

  /** Moves to the leader's present time. This goes back if the clocks were ahead by more than a day. */
  set(atMs: number): void {
    const isSame = atMs < this.#dayEndMs && atMs >= this.#dayEndMs - 2 * DAY_MS;
    if (!isSame && this.#present.period > 0) this.#open(atMs);
  }

  /**
   * The period that begins when the day ends; above the present one if none has begun since.
   * @returns null if that period is no longer kept
   */
  periodAfter(day: number): number | null {
    const last = this.#kept.findLast((each) => each.day <= day);
    if (last !== undefined) return last.period + 1;
    return this.#kept[0]?.period === 1 ? 1 : null;
  }

  noteLosses(lossCount: number, droppedUntilMs: number): void {
    const { period, day } = this.#present;
    this.#kept.pop();
    this.#put({ period, day, lossCount, droppedUntilMs });
  }

  #open(atMs: number): void {
    if (this.#kept.length === KEPT_PERIOD_COUNT) this.#kept.shift();
    const day = this.#dayOf(atMs);
    this.#put({ ...this.#present, period: this.#present.period + 1, day });
  }

  #put(period: Period): void {
    this.#kept.push(period);
    this.#enter(period);
    this.#rows.put({ slot: slotOf(period.period), ...period });
  }

  #enter(period: Period): void {
    this.#present = period;
    this.#dayEndMs = this.startOf(period.day + 1);
  }
}
