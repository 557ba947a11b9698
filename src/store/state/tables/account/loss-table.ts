/** Ranges that left a topic before a consumer group had them. They are kept by the topic's name, up to a fixed number. */
import { assert } from '../../../../base/assert.ts';
import { ACCOUNT_LIMITS, type LossCause } from '../../../../protocol/requests/account.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import type { RowOf } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import type { Calendar } from './calendar.ts';
import { losses, lossNumbers } from './forms.ts';

/** The queue id of held messages. */
export const NO_QUEUE = 0xffff_ffff;

export interface Reason {
  readonly cause: LossCause;
  readonly actor: string;
  readonly atMs: number;
}

export interface LostRange {
  readonly topic: string;
  readonly group: string;
  readonly queueId: number;
  readonly fromOffset: number;
  readonly toOffset: number;
  readonly messageCount: number;
}

export type LossRow = RowOf<typeof losses.keyColumns & typeof losses.valueColumns>;

const NEWEST_RANK = 0;

function rankOf(number: number): number {
  return Number.MAX_SAFE_INTEGER - number;
}

export class LossTable {
  readonly #losses: RowTable<typeof losses.keyColumns, typeof losses.valueColumns>;
  readonly #numbers: RowTable<typeof lossNumbers.keyColumns, typeof lossNumbers.valueColumns>;
  readonly #calendar: Calendar;

  constructor(overlay: Overlay, rows: RowWriter, calendar: Calendar) {
    this.#losses = new RowTable(losses, overlay, rows);
    this.#numbers = new RowTable(lossNumbers, overlay, rows);
    this.#calendar = calendar;
  }

  /** Extends the queue's last loss of the day, if this one continues it. */
  add(range: LostRange, { cause, actor, atMs }: Reason): void {
    const { topic, group, queueId, fromOffset, toOffset, messageCount } = range;
    const { day, lossCount } = this.#calendar.present;
    const place = { topic, day, group, queueId };
    const newest = { ...place, rank: NEWEST_RANK };
    const last = this.#losses.get(newest);
    if (last?.toOffset === fromOffset && last.cause === cause && last.actor === actor) {
      const sum = last.messageCount + messageCount;
      this.#losses.put({ ...newest, ...last, toOffset, messageCount: sum, lastAtMs: atMs });
      return;
    }
    if (last !== null) this.#losses.put({ ...place, rank: rankOf(last.number), ...last });
    const number = lossCount + 1;
    const when = { firstAtMs: atMs, lastAtMs: atMs };
    this.#losses.put({ ...range, ...newest, number, cause, actor, ...when });
    this.#numbers.put({ number, ...place });
    const droppedUntilMs = this.#drop(number - ACCOUNT_LIMITS.keptLossCount);
    this.#calendar.noteLosses({ lossCount: number, droppedUntilMs });
  }

  /** null: it is no longer kept, or never was. */
  keyOf(number: number): RowOf<typeof losses.keyColumns> | null {
    const place = this.#numbers.get({ number });
    if (place === null) return null;
    const newest = { ...place, rank: NEWEST_RANK };
    return this.#losses.get(newest)?.number === number
      ? newest
      : { ...place, rank: rankOf(number) };
  }

  /** @returns the latest time of all dropped losses */
  #drop(number: number): number {
    const { droppedUntilMs } = this.#calendar.present;
    if (number < 1) return droppedUntilMs;
    const key = this.keyOf(number);
    const loss = key && this.#losses.get(key);
    assert(key !== null && loss !== null, 'the kept losses have no gap', () => ({ number }));
    this.#losses.delete(key);
    this.#numbers.delete({ number });
    return Math.max(droppedUntilMs, loss.lastAtMs);
  }
}
