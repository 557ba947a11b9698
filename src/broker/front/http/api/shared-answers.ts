/**
 * A cache of answers that are the same for all visitors, so that many open pages cost no more than one. A list that took
 * longer to compute is cached for longer.
 */
import type { Clock } from '../../../../io/clock.ts';
import { API_LIMITS } from '../limits.ts';

interface Kept {
  readonly answer: Promise<unknown>;
  /** Monotonic expiry time; infinite while the answer is pending. */
  untilMs: number;
  /** The previous answer, served while this one is pending; null: callers wait. */
  before: Before | null;
}

interface Before {
  readonly answer: Promise<unknown>;
  readonly untilMs: number;
}

/** Invariant: at most `sharedMax` answers. Callers share the pending answer of a name. */
export class SharedAnswers {
  readonly #clock: Clock;
  /** Cached answers, oldest first. */
  readonly #kept = new Map<string, Kept>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @param name the cache key: the query and its parameters. One name always has one type of answer
   * @param restPerWork the answer is cached for this multiple of the time it took; above 0, a stale answer is served during a
   * refresh
   */
  get<Answer>(name: string, ask: () => Promise<Answer>, restPerWork = 0): Promise<Answer> {
    const nowMs = this.#clock.monotonicMs();
    const known = this.#kept.get(name);
    const kept =
      known !== undefined && nowMs < known.untilMs ? known : this.#ask(name, ask, restPerWork);
    const { before } = kept;
    const shown = before !== null && nowMs < before.untilMs ? before : kept;
    // The name is the same, so the type is too.
    return shown.answer as Promise<Answer>;
  }

  #ask(name: string, ask: () => Promise<unknown>, restPerWork: number): Kept {
    const { sharedMax, sharedMsMax, sharedMsMin, staleMsMax } = API_LIMITS;
    const beganMs = this.#clock.monotonicMs();
    const known = this.#kept.get(name);
    const answer = ask();
    const before =
      known === undefined || restPerWork === 0
        ? null
        : (known.before ?? { answer: known.answer, untilMs: known.untilMs + staleMsMax });
    const kept: Kept = { answer, before, untilMs: Number.POSITIVE_INFINITY };
    this.#kept.delete(name);
    this.#kept.set(name, kept);
    const [oldest] = this.#kept.keys();
    if (this.#kept.size > sharedMax && oldest !== undefined) this.#kept.delete(oldest);
    answer.then(
      () => {
        const nowMs = this.#clock.monotonicMs();
        const keepMs = Math.max(sharedMsMin, (nowMs - beganMs) * restPerWork);
        kept.untilMs = nowMs + Math.min(sharedMsMax, keepMs);
        kept.before = null;
      },
      // Waiting callers get the failure. Later ones ask again, and get the previous answer until it expires.
      () => {
        kept.untilMs = this.#clock.monotonicMs();
        if (kept.before === null && this.#kept.get(name) === kept) this.#kept.delete(name);
      },
    );
    return kept;
  }

  /** Clears the cache after a change. */
  forget(): void {
    this.#kept.clear();
  }
}
