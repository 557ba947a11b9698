/**
 * Limits the lite subscriptions in one home. The log records no user, so each consumer group is limited like a user.
 *
 * Only the total is stored. A consumer group's own subscriptions are counted only when the total exceeds the limit per
 * user, and at most once between two sweeps.
 */
import { type Bound, refusalOf } from '../../../../base/shares.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { liteClients, liteCounts } from '../../../../store/state/tables/lite/lite-topics.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { LEADER_SHARES } from '../../../common/limits/consume.ts';

export interface SubscriptionChange {
  readonly topicNumber: number;
  readonly group: string;
  /** Negative if the consumer has fewer afterwards. */
  readonly byCount: number;
}

/**
 * Invariant: subscriptions count against the limit from the moment they are proposed. `#proposed` has no zero entries.
 */
export class SubscriptionShares {
  readonly #state: DerivedState;
  readonly #bound: Bound;
  /** Cached counts, by home and consumer group. They still include consumers that have left since the last sweep. */
  readonly #counted = new Map<string, number>();
  /** Subscriptions on their way into the log, by home, and by home and consumer group. */
  readonly #proposed = new Map<string, number>();

  constructor(state: DerivedState, bound: Bound = LEADER_SHARES.liteSubscriptions) {
    this.#bound = bound;
    this.#state = state;
  }

  recount(): void {
    this.#counted.clear();
  }

  /** @throws BrokerError tooManyLiteSubscriptions, and then proposes nothing */
  async admit<T>(change: SubscriptionChange, propose: () => Promise<T>): Promise<T> {
    const [homeKey, key] = keysOf(change);
    const addedCount = Math.max(0, change.byCount);
    if (addedCount > 0) this.#checkRoom(change);
    const notePending = (byCount: number): void => {
      for (const each of [homeKey, key]) {
        const count = (this.#proposed.get(each) ?? 0) + byCount;
        if (count === 0) this.#proposed.delete(each);
        else this.#proposed.set(each, count);
      }
    };
    notePending(addedCount);
    const result = await propose().finally(() => notePending(-addedCount));
    const counted = this.#counted.get(key);
    if (counted !== undefined) this.#counted.set(key, counted + change.byCount);
    return result;
  }

  #checkRoom(change: SubscriptionChange): void {
    const { byCount, group, topicNumber } = change;
    const [homeKey, key] = keysOf(change);
    const stored = this.#state.rows(liteCounts).get({ topicNumber })?.subscriptionCount ?? 0;
    const total = stored + (this.#proposed.get(homeKey) ?? 0) + byCount;
    if (total <= this.#bound.userMax) return;
    const counted = this.#counted.get(key) ?? this.#count(change);
    this.#counted.set(key, counted);
    const held = counted + (this.#proposed.get(key) ?? 0) + byCount;
    const refusal = refusalOf(this.#bound, `consumer group "${group}"`, { held, total });
    if (refusal !== null)
      throw new BrokerError('tooManyLiteSubscriptions', `${refusal} Unsubscribe from some.`);
  }

  #count({ topicNumber, group }: SubscriptionChange): number {
    let count = 0;
    for (const row of this.#state.rows(liteClients).rows({ topicNumber, group }))
      count += row.subscriptionCount;
    return count;
  }
}

function keysOf({ topicNumber, group }: SubscriptionChange): readonly [string, string] {
  return [`${topicNumber}`, `${topicNumber} ${group}`];
}
