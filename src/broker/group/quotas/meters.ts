/** What this node has counted against each quota. Nothing here is replicated: a new leader starts with full buckets. */
import {
  DEFAULT_QUOTA,
  QUOTA_SCOPES,
  type QuotaKey,
  type QuotaMeasure,
  type QuotaScope,
  quotaId,
  retryAdvice,
} from '../../../protocol/quota.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { TokenBucket } from '../../front/quotas/token-bucket.ts';
import { QUOTA_LIMITS } from './limits.ts';

/** The names that a request counts against. */
export type Subjects = { readonly [Scope in QuotaScope]?: string | undefined };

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

export class Meters {
  readonly #state: DerivedState;
  readonly #meters = new Map<string, Meter>();

  constructor(state: DerivedState) {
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
    for (const [id, meter] of this.#meters) {
      const limit = this.#limitOf(meter);
      if (limit === null) this.#meters.delete(id);
      else meter.limit = limit;
    }
    return [...this.#meters.values()];
  }

  #limitOf({ scope, name, measure }: QuotaKey): number | null {
    const { quotas } = this.#state;
    const own = quotas.limitsOf(scope, name)?.get(measure);
    if (own !== undefined) return own;
    const byDefault = quotas.limitsOf(scope, DEFAULT_QUOTA)?.get(measure);
    if (byDefault === undefined) return null;
    // Users are authenticated. Other names are not validated yet, and made-up ones must not fill the table.
    return scope === 'user' || this.#state[scope](name) !== null ? byDefault : null;
  }

  #meterOf(key: QuotaKey, limit: number): Meter {
    const id = quotaId(key);
    const known = this.#meters.get(id);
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
    this.#meters.set(id, meter);
    return meter;
  }
}

export function quotaExceeded({ scope, name, measure, limit, bucket }: Meter): BrokerError {
  const quota = `Quota exceeded: ${scope} "${name}" is limited to ${limit} ${measure}`;
  const advice =
    measure === 'connections'
      ? 'per node. Retry when one has closed.'
      : `per second. ${retryAdvice(bucket.waitMs)}`;
  return new BrokerError('quotaExceeded', `${quota} ${advice}`);
}
