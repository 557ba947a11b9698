/** Repeats an administrative task while this node leads and something is left to do. Runs never overlap. */

import type { Clock } from '../../../../io/clock.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { AdminError } from '../../../../protocol/admin/admin.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { LeadershipLost } from '../../../common/leadership-lost.ts';

export interface RepeatedTask {
  /** Time until the next run; null if nothing is left to do. */
  delayMs(): number | null;
  /** @throws AdminError, BrokerError, LeadershipLost: the next run tries again */
  run(): Promise<void>;
}

export class LeaderTimer {
  readonly #replica: Replica;
  readonly #task: RepeatedTask;
  readonly #runs: PeriodicTask;

  constructor(replica: Replica, clock: Clock, task: RepeatedTask) {
    this.#replica = replica;
    this.#task = task;
    this.#runs = new PeriodicTask(clock, () => this.#run());
    replica.onLeadership(() => {
      if (this.#runs.isStarted && !this.#runs.isRunning) this.#runs.start(this.#delayMs());
    });
    this.#runs.start(this.#delayMs());
  }

  /** Resumes the runs, because there may be work again. */
  wake(): void {
    if (this.#runs.isIdle) this.#runs.start(this.#delayMs());
  }

  /** Brings the next run forward, if the task now wants a shorter delay. */
  hurry(): void {
    this.#runs.wake(this.#delayMs() ?? Number.POSITIVE_INFINITY);
  }

  close(): void {
    this.#runs.stop();
  }

  #delayMs(): number | null {
    return this.#replica.leadership() === null ? null : this.#task.delayMs();
  }

  async #run(): Promise<number | null> {
    try {
      await this.#task.run();
    } catch (error) {
      const isExpected =
        error instanceof AdminError ||
        error instanceof BrokerError ||
        error instanceof LeadershipLost;
      if (!isExpected) throw error;
    }
    return this.#runs.isStarted ? this.#delayMs() : null;
  }
}
