/** Repeats a piece of work while this node leads, one round at a time. */
import type { Clock, Timer } from '../../../io/clock.ts';
import { isExpected } from '../../common/leadership-lost.ts';
import type { LeaderTask } from '../context.ts';
import { MOVES } from './limits.ts';

interface Run {
  /** null during a round. */
  timer: Timer | null;
  isWoken: boolean;
}

export class Rounds implements LeaderTask {
  readonly #clock: Clock;
  readonly #round: () => Promise<number>;
  /** Stands for one leadership. */
  #run: Run | null = null;

  /** @param round resolves to the pause before the next one */
  constructor(clock: Clock, round: () => Promise<number>) {
    this.#clock = clock;
    this.#round = round;
  }

  start(): void {
    this.stop();
    this.#run = { timer: null, isWoken: false };
    this.#schedule(this.#run, 0);
  }

  stop(): void {
    this.#run?.timer?.cancel();
    this.#run = null;
  }

  /** Skips the pause. */
  wake(): void {
    const run = this.#run;
    if (run === null) return;
    run.isWoken = true;
    if (run.timer !== null) this.#schedule(run, 0);
  }

  #schedule(run: Run, pauseMs: number): void {
    run.timer?.cancel();
    // It rejects only on a bug, which ends the process.
    run.timer = this.#clock.setTimer(pauseMs, () => void this.#once(run));
  }

  async #once(run: Run): Promise<void> {
    run.timer = null;
    run.isWoken = false;
    let pauseMs: number = MOVES.pauseMs;
    try {
      pauseMs = await this.#round();
    } catch (error) {
      if (!isExpected(error)) throw error;
    }
    if (this.#run === run) this.#schedule(run, run.isWoken ? 0 : pauseMs);
  }
}
