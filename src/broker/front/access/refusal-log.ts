/** The most recent requests that this node refused or would refuse: one line per user, address and request. */
import type { Clock } from '../../../io/clock.ts';
import type { FailureReason } from '../../../protocol/failure-reason.ts';
import type { AccessRefusal } from '../../common/broker-api.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

/** One record of the audit trail. */
export interface AccessEvent {
  /** `tolerated`: `enforce` mode would have refused it. `operated`: a user made or attempted an administrative request. */
  readonly kind: 'refused' | 'tolerated' | 'operated';
  readonly user: string;
  readonly from: string;
  readonly request: string;
  /** What the request names: `topic=orders`. Never a secret. */
  readonly about: string;
  /** The reason for the refusal, or the outcome. */
  readonly sentence: string;
  readonly reason?: FailureReason;
}

interface Line extends AccessRefusal {
  readonly toldAtMs: number;
}

/** Invariant: at most `refusalsKeptMax` lines are kept, and at most `refusalsLoggedMax` are reported per period. */
export class RefusalLog {
  readonly #clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly #tell: (event: AccessEvent) => void;
  /** The lines, oldest first. */
  readonly #lines = new Map<string, Line>();
  #periodAtMs = Number.NEGATIVE_INFINITY;
  #toldCount = 0;
  #omittedCount = 0;

  constructor(clock: Pick<Clock, 'wallMs' | 'monotonicMs'>, tell: (event: AccessEvent) => void) {
    this.#clock = clock;
    this.#tell = tell;
  }

  /** Reports the event unless it is a recent repeat. The next report counts the omitted ones. */
  add(event: AccessEvent): void {
    const { user, from, request, sentence } = event;
    const key = `${user} ${from} ${request} ${sentence}`;
    const before = this.#lines.get(key);
    const nowMs = this.#clock.monotonicMs();
    const isNews = before === undefined || nowMs - before.toldAtMs >= LIMITS.refusalLogPeriodMs;
    this.#lines.delete(key);
    this.#lines.set(key, {
      user,
      from,
      request,
      sentence,
      count: (before?.count ?? 0) + 1,
      lastAtMs: this.#clock.wallMs(),
      toldAtMs: isNews ? nowMs : before.toldAtMs,
    });
    const [oldest] = this.#lines.keys();
    if (this.#lines.size > LIMITS.refusalsKeptMax && oldest !== undefined) {
      this.#lines.delete(oldest);
    }
    if (!isNews || !this.#mayTell(nowMs)) {
      this.#omittedCount++;
      return;
    }
    const omitted = this.#omittedCount === 0 ? '' : ` omittedBefore=${this.#omittedCount}`;
    this.#omittedCount = 0;
    this.#tell({ ...event, about: `${event.about}${omitted}`.trimStart() });
  }

  #mayTell(nowMs: number): boolean {
    if (nowMs - this.#periodAtMs >= LIMITS.refusalLogPeriodMs) {
      this.#periodAtMs = nowMs;
      this.#toldCount = 0;
    }
    return this.#toldCount++ < LIMITS.refusalsLoggedMax;
  }

  /** The refusals, newest first. */
  all(): readonly AccessRefusal[] {
    return [...this.#lines.values()].reverse().map(({ toldAtMs: _, ...refusal }) => refusal);
  }
}
