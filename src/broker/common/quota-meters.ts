/** What this node has counted against each quota. Nothing here is replicated: a new leader starts with full buckets. */

import { SECOND_MS } from '../../base/durations.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { worded } from '../../protocol/failures/reasons.ts';
import {
  DEFAULT_QUOTA,
  QUOTA_SCOPES,
  type QuotaKey,
  type QuotaMeasure,
  type QuotaScope,
  quotaId,
} from '../../protocol/quota.ts';
import type { BrokerError } from './broker-api.ts';

export const QUOTA_LIMITS = {
  /** Unused allowance accumulates for this long. */
  burstMs: 1_000,
  /** A send that repeats a stored message id is still checked for being a duplicate while the debt is at most this long. */
  repeatDebtMsMax: 1_000,
  /** Push consumers poll again 20 ms after a refusal, so a poll without a connection slot is refused after a pause. */
  refusalPauseMs: 1_000,
  /** A throttled poll notices a raised limit or a lost leadership within this time. */
  recheckMs: 250,
  /** All quotas are in memory on every node, and in one answer to `quota list`. */
  countMax: 20_000,
  perRequestMax: 1_000,
  /** Defaults give every name its own meters. Beyond this count the oldest meter is dropped. */
  metersMax: 200_000,
} as const;

/** What meters read from the derived state, or from the front's copy of it. */
interface MeteredState {
  readonly quotas: { readonly count: number; limitOf(key: QuotaKey): number | undefined };
  topic(name: string): object | null;
  group(name: string): object | null;
}

/** The names that a request counts against. */
export type Subjects = { readonly [Scope in QuotaScope]?: string | undefined };

export const RECEIVING: readonly QuotaMeasure[] = ['receive-messages', 'receive-bytes'];

export interface Meter extends QuotaKey {
  limit: number;
  /** Messages or bytes that were stored or delivered. */
  usedTotal: number;
  /** Requests that were refused or delayed. */
  throttledCount: number;
  readonly bucket: TokenBucket;
  /** Each signal aborts when its connection closes. */
  readonly connections: Set<AbortSignal>;
}

/** Invariant: at most `metersMax` meters, one per quota key. */
export class Meters {
  readonly #state: MeteredState;
  readonly #meters = new Map<string, Meter>();
  /** The meter that was found last, if it is still in the map. Most requests want it again. */
  #last: Meter | undefined = undefined;

  constructor(state: MeteredState) {
    this.#state = state;
  }

  get isOn(): boolean {
    return this.#state.quotas.count > 0;
  }

  /** One meter for each quota that applies, with its current limit. */
  of(subjects: Subjects, measures: readonly QuotaMeasure[]): readonly Meter[] {
    const meters: Meter[] = [];
    for (const scope of QUOTA_SCOPES) {
      const name = subjects[scope];
      if (name === undefined) continue;
      for (const measure of measures) {
        const key = { scope, name, measure };
        const limit = this.#limitOf(key);
        if (limit !== null) meters.push(this.#meterOf(key, limit));
      }
    }
    return meters;
  }

  /** Also drops the meters whose quota was removed. */
  all(): readonly Meter[] {
    this.#last = undefined;
    for (const [id, meter] of this.#meters) {
      const limit = this.#limitOf(meter);
      if (limit === null) this.#meters.delete(id);
      else meter.limit = limit;
    }
    return [...this.#meters.values()];
  }

  #limitOf(key: QuotaKey): number | null {
    const { scope, name, measure } = key;
    const { quotas } = this.#state;
    const own = quotas.limitOf(key);
    if (own !== undefined) return own;
    const byDefault = quotas.limitOf({ scope, name: DEFAULT_QUOTA, measure });
    if (byDefault === undefined) return null;
    // Users are authenticated. Other names are not validated yet, and made-up ones must not fill the table.
    return scope === 'user' || this.#state[scope](name) !== null ? byDefault : null;
  }

  #meterOf(key: QuotaKey, limit: number): Meter {
    const last = this.#last;
    const isLast =
      last?.name === key.name && last.scope === key.scope && last.measure === key.measure;
    const known = isLast ? last : this.#meters.get(quotaId(key));
    this.#last = known;
    if (known !== undefined) {
      known.limit = limit;
      return known;
    }
    const [oldest] = this.#meters.size >= QUOTA_LIMITS.metersMax ? this.#meters.keys() : [];
    if (oldest !== undefined) this.#meters.delete(oldest);
    const meter: Meter = {
      ...key,
      limit,
      usedTotal: 0,
      throttledCount: 0,
      bucket: new TokenBucket(),
      connections: new Set(),
    };
    this.#meters.set(quotaId(key), meter);
    return meter;
  }
}

/**
 * A token bucket that can go into debt. A request is admitted while one token is there, and then charged in full: a
 * message larger than the rate still gets through, and the average holds.
 *
 * Invariant: after `refill`, the balance is at most the allowance of `burstMs`.
 */
class TokenBucket {
  #perSecond = 0;
  /** The balance is in thousandths of a token, so that whole milliseconds add whole numbers. */
  #balance = Number.POSITIVE_INFINITY;
  #atMs = 0;

  /** Brings the bucket up to date. Call it before the other methods. */
  refill(perSecond: number, nowMs: number): void {
    const earned = (nowMs - this.#atMs) * this.#perSecond;
    this.#balance = Math.min(this.#balance + earned, perSecond * QUOTA_LIMITS.burstMs);
    this.#perSecond = perSecond;
    this.#atMs = nowMs;
  }

  get tokenCount(): number {
    return Math.floor(this.#balance / SECOND_MS);
  }

  /** Time until there is a token; 0 if there is one now. */
  get waitMs(): number {
    return Math.max(0, Math.ceil((SECOND_MS - this.#balance) / this.#perSecond));
  }

  /** A negative count gives tokens back. */
  take(tokenCount: number): void {
    this.#balance -= tokenCount * SECOND_MS;
  }
}

export function quotaExceeded({ scope, name, measure, limit, bucket }: Meter): BrokerError {
  if (measure === 'connections')
    return brokerError('quotaConnections', { scope: worded(scope), name, limit });
  return brokerError('quotaRate', {
    scope: worded(scope),
    name,
    limit,
    measure,
    waitMs: bucket.waitMs,
  });
}
