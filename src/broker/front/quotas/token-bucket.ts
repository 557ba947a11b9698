/**
 * A token bucket that can go into debt. A request is admitted while one token is there, and then charged in full: a
 * message larger than the rate still gets through, and the average holds.
 */
import { QUOTA_LIMITS } from '../../group/quotas/limits.ts';

const MS_PER_SECOND = 1_000;

export class TokenBucket {
  #perSecond = 0;
  /** In thousandths of a token, so that whole milliseconds add whole numbers. */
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
    return Math.floor(this.#balance / MS_PER_SECOND);
  }

  /** Until there is a token; 0 if there is one now. */
  get waitMs(): number {
    return Math.max(0, Math.ceil((MS_PER_SECOND - this.#balance) / this.#perSecond));
  }

  /** A negative count gives tokens back. */
  take(tokenCount: number): void {
    this.#balance -= tokenCount * MS_PER_SECOND;
  }
}
