/** What has become of the messages of each topic. A send changes no row, except the first of a period. */
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import { HOLD_KIND, type HoldTable } from '../holds/hold-table.ts';
import type { Queues } from '../messages/queues.ts';
import { RowTable } from '../row-table.ts';
import type { TopicTable } from '../topics/topic-table.ts';
import type { Calendar } from './calendar.ts';
import { PRESENT_SLOT, slotOf, type TopicAccountRow, topicAccounts } from './forms.ts';

export interface TopicSources {
  readonly calendar: Calendar;
  readonly topics: Pick<TopicTable, 'byNumber'>;
  readonly queues: Pick<Queues, 'range' | 'count' | 'gapCount'>;
  readonly holds: Pick<HoldTable, 'count'>;
}

type Total = 'groupCount' | 'purged' | 'expired' | 'rolledBack' | 'recalled' | 'discarded';

const NOTHING = { groupCount: 0, purged: 0, expired: 0, rolledBack: 0, recalled: 0, discarded: 0 };

export class TopicAccountTable {
  readonly #rows: RowTable<typeof topicAccounts.keyColumns, typeof topicAccounts.valueColumns>;
  readonly #sources: TopicSources;
  /** The accounts of existing topics, by topic number. */
  readonly #known = new Map<number, TopicAccountRow>();

  constructor(overlay: Overlay, rows: RowWriter, sources: TopicSources) {
    this.#rows = new RowTable(topicAccounts, overlay, rows);
    this.#sources = sources;
  }

  /** null: nothing is counted. */
  get(topicNumber: number): TopicAccountRow | null {
    if (this.#sources.calendar.present.period === 0) return null;
    const known = this.#known.get(topicNumber);
    if (known !== undefined) return known;
    const account = this.#rows.get({ topicNumber, slot: PRESENT_SLOT });
    if (account !== null) this.#known.set(topicNumber, account);
    return account;
  }

  /** The account as it was when the period began, or as it is now if the period has not begun. */
  at(topicNumber: number, first: number): TopicAccountRow | null {
    const account = this.get(topicNumber);
    if (account === null) return null;
    for (let period = first; period <= account.period; period++) {
      const row = this.#rows.get({ topicNumber, slot: slotOf(period) });
      if (row?.period === period) return row;
    }
    return { ...account, ...this.measure(topicNumber) };
  }

  open(topicNumber: number): void {
    const { period } = this.#sources.calendar.present;
    if (period === 0) return;
    const measured = this.measure(topicNumber);
    const { stored, retained, delayed, undecided } = measured;
    const earlier = { before: stored - retained, isUpgraded: stored + delayed + undecided > 0 };
    this.#begin(topicNumber, { ...NOTHING, ...measured, ...earlier, period });
  }

  /**
   * Call this before the topic's queues or holds change. Counts of holds change only at the end of the entry.
   * @param goneCount messages that the current record has removed already
   */
  rollOver(topicNumber: number, goneCount = 0): TopicAccountRow | null {
    const account = this.get(topicNumber);
    const { period } = this.#sources.calendar.present;
    if (account === null || account.period === period) return account;
    const measured = this.measure(topicNumber);
    const retained = measured.retained + goneCount;
    return this.#begin(topicNumber, { ...account, ...measured, retained, period });
  }

  add(topicNumber: number, total: Total, count: number): void {
    const account = this.rollOver(topicNumber);
    if (account !== null && count !== 0)
      this.#put(topicNumber, { ...account, [total]: account[total] + count });
  }

  /** The counts that have rows of their own. */
  measure(
    topicNumber: number,
  ): Pick<TopicAccountRow, 'stored' | 'retained' | 'delayed' | 'undecided'> {
    const { holds, queues, topics } = this.#sources;
    const queueCount = topics.byNumber(topicNumber)?.config.queueCount ?? 0;
    let [stored, retained] = [0, 0];
    for (let queueId = 0; queueId < queueCount; queueId++) {
      const { min, next } = queues.range(topicNumber, queueId);
      stored += next;
      retained += queues.count(topicNumber, queueId, min, next);
    }
    const { delivery, outbound, parked, transaction } = HOLD_KIND;
    return {
      stored,
      retained,
      delayed: holds.count(topicNumber, delivery) + holds.count(topicNumber, outbound),
      undecided: holds.count(topicNumber, transaction) + holds.count(topicNumber, parked),
    };
  }

  /** Called when the topic is deleted. Its rows are purged like all others. */
  drop(topicNumber: number): void {
    this.#known.delete(topicNumber);
  }

  #begin(topicNumber: number, account: TopicAccountRow): TopicAccountRow {
    this.#rows.put({ topicNumber, slot: slotOf(account.period), ...account });
    this.#put(topicNumber, account);
    return account;
  }

  #put(topicNumber: number, account: TopicAccountRow): void {
    this.#rows.put({ topicNumber, slot: PRESENT_SLOT, ...account });
    this.#known.set(topicNumber, account);
  }
}
