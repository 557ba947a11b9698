/**
 * Chooses the due transactions to check next. A transaction whose producers are gone stays due, and so stays first in the
 * order of time; starting there every time would keep all others from being checked. Each topic therefore has two
 * cursors: one passes every transaction once when it falls due, the other goes round those that were left behind.
 */
import type { Clock } from '../../../../io/clock.ts';
import type { HoldsView } from '../../../../store/state/features/holds/holds-view.ts';
import {
  type DuePlace,
  HOLD_KIND,
  type Hold,
} from '../../../../store/state/tables/holds/hold-table.ts';
import { TRANSACTIONS } from '../../core/messages/transaction-limits.ts';

interface Cursors {
  /** Everything up to here was examined once. */
  front: DuePlace;
  /** Where the round continues; null: at the beginning. */
  round: DuePlace | null;
  /** Monotonic time at which the next round begins. */
  nextRoundAtMs: number;
}

/**
 * Invariant: `front` only advances through due transactions, so each is taken as new once. Dropping a cursor only
 * repeats work.
 */
export class CheckOrder {
  readonly #state: { readonly holds: HoldsView };
  readonly #clock: Clock;
  readonly #cursors = new Map<string, Cursors>();

  constructor(state: { readonly holds: HoldsView }, clock: Clock) {
    this.#state = state;
    this.#clock = clock;
  }

  /** Forgets topics in which nothing is due, and cursors that a corrected clock has left in the future. */
  keepOnly(topics: readonly string[], nowMs: number): void {
    const kept = new Set(topics);
    for (const [topic, { front }] of this.#cursors) {
      if (!kept.has(topic) || front.dueMs > nowMs) this.#cursors.delete(topic);
    }
  }

  clear(): void {
    this.#cursors.clear();
  }

  /** The next transactions that have not been examined since they fell due. */
  takeNew(topic: string, nowMs: number): readonly Hold[] {
    const cursors = this.#cursors.get(topic);
    const holds = this.#due(topic, nowMs, cursors?.front ?? null);
    const front = holds.at(-1);
    if (front === undefined) return holds;
    this.#cursors.set(topic, { round: null, nextRoundAtMs: this.#afterPause(), ...cursors, front });
    return holds;
  }

  /** The next transactions that were left behind; none during the pause between two rounds. */
  takeAgain(topic: string): readonly Hold[] {
    const cursors = this.#cursors.get(topic);
    if (cursors === undefined || this.#clock.monotonicMs() < cursors.nextRoundAtMs) return [];
    const { front } = cursors;
    const holds = this.#due(topic, front.dueMs, cursors.round).filter(
      ({ dueMs, holdId }) => dueMs < front.dueMs || holdId <= front.holdId,
    );
    cursors.round = holds[TRANSACTIONS.checksPerScanMax - 1] ?? null;
    if (cursors.round === null) cursors.nextRoundAtMs = this.#afterPause();
    return holds;
  }

  #due(topic: string, untilMs: number, after: DuePlace | null): readonly Hold[] {
    const countMax = TRANSACTIONS.checksPerScanMax;
    return this.#state.holds.due(topic, HOLD_KIND.transaction, untilMs, countMax, after);
  }

  #afterPause(): number {
    return this.#clock.monotonicMs() + TRANSACTIONS.noProducerPauseMs;
  }
}
