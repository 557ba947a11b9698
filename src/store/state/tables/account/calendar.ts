/**
 * The periods of the account. All books share them, so a day ends at one position of the log for all. Times come from
 * the records.
 *
 * Invariant: there is a period once the feature level of the account is active, and none before.
 */
import { assert } from '../../../../base/assert.ts';
import { DAY_MS, dayOf } from '../../../../protocol/requests/account.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { RowTable } from '../row-table.ts';
import { KEPT_PERIOD_COUNT, type Period, periods, slotOf } from './forms.ts';

const NO_PERIOD: Period = { period: 0, day: 0, lossCount: 0, droppedUntilMs: 0 };
const DAY_MAX = 0xffff_ffff;

export class Calendar {
  readonly #rows: RowTable<typeof periods.keyColumns, typeof periods.valueColumns>;
  /** Ascending; the present one is the last. */
  readonly #kept: Period[];
  #present = NO_PERIOD;
  #dayEndMs = Number.POSITIVE_INFINITY;

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#rows = new RowTable(periods, overlay, rows);
    this.#kept = [...this.#rows.rows()]
      .map(({ slot: _, ...period }) => period)
      .sort((a, b) => a.period - b.period);
    const last = this.#kept.at(-1);
    if (last !== undefined) this.#enter(last);
  }

  /** Its number is 0 while nothing is counted. */
  get present(): Period {
    return this.#present;
  }

  begin(atMs: number): void {
    assert(this.#present.period === 0, 'the counting begins once');
    this.#open(atMs);
  }

  /**
   * For a time that may be stale, or left over from a clock that was ahead: the store times of a queue never fall. So it
   * leads neither back, nor to a day that was left.
   */
  pass(atMs: number): void {
    if (atMs < this.#dayEndMs) return;
    const day = Math.min(dayOf(atMs), DAY_MAX);
    if (!this.#kept.some((each) => each.day === day)) this.#open(atMs);
  }

  /** For the leader's present time. It leads back if the clocks were ahead by more than a day. */
  set(atMs: number): void {
    const isSame = atMs < this.#dayEndMs && atMs >= this.#dayEndMs - 2 * DAY_MS;
    if (!isSame && this.#present.period > 0) this.#open(atMs);
  }

  /**
   * The period that begins when the day ends; above the present one if none has begun since.
   * @returns null if it is no longer kept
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
    const day = Math.min(dayOf(atMs), DAY_MAX);
    this.#put({ ...this.#present, period: this.#present.period + 1, day });
  }

  #put(period: Period): void {
    this.#kept.push(period);
    this.#enter(period);
    this.#rows.put({ slot: slotOf(period.period), ...period });
  }

  #enter(period: Period): void {
    this.#present = period;
    this.#dayEndMs = (period.day + 1) * DAY_MS;
  }
}
