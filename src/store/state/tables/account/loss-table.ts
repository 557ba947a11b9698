/** Ranges that left a topic before a consumer group had them. They are kept by the topic's name, up to a fixed number. */
import { assert } from '../../../../base/assert.ts';
import {
  ACCOUNT_LIMITS,
  type LossCause,
  type LostPlaces,
  type MendedLoss,
} from '../../../../protocol/requests/account.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import type { RowOf } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import type { Calendar } from './calendar.ts';
import { lossDetails, losses, lossNumbers } from './forms.ts';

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

export type Places = Omit<LostPlaces, 'number' | 'doneOffset'>;
type Mended = Omit<MendedLoss, 'number'>;

const NEWEST_RANK = 0;
const MENDED_PART = 0;
/** LOG. A text in a row has less than 64 KiB. */
const PART_LENGTH = 60_000;

function rankOf(number: number): number {
  return Number.MAX_SAFE_INTEGER - number;
}

export class LossTable {
  readonly #losses: RowTable<typeof losses.keyColumns, typeof losses.valueColumns>;
  readonly #numbers: RowTable<typeof lossNumbers.keyColumns, typeof lossNumbers.valueColumns>;
  readonly #details: RowTable<typeof lossDetails.keyColumns, typeof lossDetails.valueColumns>;
  readonly #calendar: Calendar;

  constructor(overlay: Overlay, rows: RowWriter, calendar: Calendar) {
    this.#losses = new RowTable(losses, overlay, rows);
    this.#numbers = new RowTable(lossNumbers, overlay, rows);
    this.#details = new RowTable(lossDetails, overlay, rows);
    this.#calendar = calendar;
  }

  /** Extends the queue's last loss of the day, if this one continues it. One with places stays apart, to be undone by itself. */
  add(range: LostRange, { cause, actor, atMs }: Reason, places: Places | null = null): void {
    const { topic, group, queueId, fromOffset, toOffset, messageCount } = range;
    const { day, lossCount } = this.#calendar.present;
    const number = lossCount + 1;
    // Each field is named, because a spread that adds one takes microseconds, and one command may add thousands of rows.
    const loss = {
      topic,
      day,
      group,
      queueId,
      rank: NEWEST_RANK,
      number,
      fromOffset,
      toOffset,
      messageCount,
      cause,
      actor,
      firstAtMs: atMs,
      lastAtMs: atMs,
    };
    const last = this.#losses.get(loss);
    const isNext = last?.toOffset === fromOffset && last.cause === cause && last.actor === actor;
    if (isNext && places === null) {
      Object.assign(loss, last, {
        toOffset,
        messageCount: last.messageCount + messageCount,
        lastAtMs: atMs,
      });
      this.#losses.put(loss);
      return;
    }
    if (last !== null) this.#losses.put({ ...loss, ...last, rank: rankOf(last.number) });
    this.#losses.put(loss);
    this.#numbers.put(loss);
    if (places !== null) this.#putPlaces(number, places);
    this.#calendar.noteLosses(number, this.#drop(number - ACCOUNT_LIMITS.keptLossCount));
  }

  /** null if the loss is no longer kept, or never existed. */
  keyOf(number: number): RowOf<typeof losses.keyColumns> | null {
    const place = this.#numbers.get({ number });
    if (place === null) return null;
    const { topic, day, group, queueId } = place;
    const key = { topic, day, group, queueId, rank: NEWEST_RANK };
    if (this.#losses.get(key)?.number !== number) key.rank = rankOf(number);
    return key;
  }

  mend({ number, madeGoodCount, doneOffset }: MendedLoss): void {
    const before = this.mendedOf(number);
    if (before === null || madeGoodCount <= before.madeGoodCount) return;
    this.#putMended(number, { madeGoodCount, doneOffset });
  }

  /** null if the loss has no places. */
  mendedOf(number: number): Mended | null {
    const row = this.#details.get({ number, part: MENDED_PART });
    return row && JSON.parse(row.json);
  }

  placesOf(number: number): LostPlaces | null {
    const [mended, ...parts] = Array.from(this.#details.rows({ number }), ({ json }) => json);
    if (mended === undefined) return null;
    return { ...JSON.parse(parts.join('')), number, doneOffset: JSON.parse(mended).doneOffset };
  }

  #putPlaces(number: number, places: Places): void {
    this.#putMended(number, { madeGoodCount: 0, doneOffset: 0 });
    const json = JSON.stringify(places);
    for (let at = 0, part = MENDED_PART + 1; at < json.length; at += PART_LENGTH, part++)
      this.#details.put({ number, part, json: json.slice(at, at + PART_LENGTH) });
  }

  #putMended(number: number, mended: Mended): void {
    this.#details.put({ number, part: MENDED_PART, json: JSON.stringify(mended) });
  }

  /** @returns the latest time of all dropped losses */
  #drop(number: number): number {
    const { droppedUntilMs } = this.#calendar.present;
    if (number < 1) return droppedUntilMs;
    const key = this.keyOf(number);
    const loss = key && this.#losses.get(key);
    assert(key !== null, 'the kept losses have no gap', () => ({ number }));
    assert(loss !== null, 'a kept loss has its row', () => ({ number }));
    this.#losses.delete(key);
    this.#numbers.delete({ number });
    if (loss.cause === 'purge') this.#details.clear({ number });
    return Math.max(droppedUntilMs, loss.lastAtMs);
  }
}
