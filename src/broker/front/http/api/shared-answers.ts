/**
 * Answers that are the same for everybody who looks, asked for once: any number of open pages costs what one does. Long
 * lists hold the longer, the longer they took.
 */
import type { Clock } from '../../../../io/clock.ts';
import { API_LIMITS } from '../limits.ts';

interface Kept {
  readonly answer: Promise<unknown>;
  /** Monotonic; infinite until it is here. */
  untilMs: number;
  /** Until `answer` is here, others get this one; null: they wait. */
  before: Before | null;
}

interface Before {
  readonly answer: Promise<unknown>;
  readonly untilMs: number;
}

export class SharedAnswers {
  readonly #clock: Clock;
  /** The oldest first. */
  readonly #kept = new Map<string, Kept>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @param name of the question, and what it is asked with: always the same type of answer
   * @param restPerWork so many times as long as it took, an answer holds; above 0 nobody waits for the next one
   */
  get<Answer>(name: string, ask: () => Promise<Answer>, restPerWork = 0): Promise<Answer> {
    const nowMs = this.#clock.monotonicMs();
    const known = this.#kept.get(name);
    const kept =
      known !== undefined && nowMs < known.untilMs ? known : this.#ask(name, ask, restPerWork);
    const { before } = kept;
    const shown = before !== null && nowMs < before.untilMs ? before : kept;
    // The same name, and so the same type.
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
      // Whoever waited hears of the failure; others ask again, and see the answer before as long as it holds.
      () => {
        kept.untilMs = this.#clock.monotonicMs();
        if (kept.before === null && this.#kept.get(name) === kept) this.#kept.delete(name);
      },
    );
    return kept;
  }

  /** Something was changed. */
  forget(): void {
    this.#kept.clear();
  }
}
