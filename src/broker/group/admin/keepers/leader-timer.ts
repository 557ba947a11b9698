/** Repeats an administrative task while this node leads and something is left to do. Runs never overlap. */
import type { Clock, Timer } from '../../../../io/clock.ts';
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
  readonly #clock: Clock;
  readonly #task: RepeatedTask;
  #timer: Timer | null = null;
  #isRunning = false;
  #isClosed = false;

  constructor(replica: Replica, clock: Clock, task: RepeatedTask) {
    this.#replica = replica;
    this.#clock = clock;
    this.#task = task;
    replica.onLeadership(() => this.#schedule());
    this.#schedule();
  }

  /** Something may be left to do again. */
  wake(): void {
    if (this.#timer === null) this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#isClosed || this.#isRunning || this.#replica.leadership() === null) return;
    const delayMs = this.#task.delayMs();
    // It rejects only on a bug, which ends the process.
    if (delayMs !== null) this.#timer = this.#clock.setTimer(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    try {
      await this.#task.run();
    } catch (error) {
      const isExpected =
        error instanceof AdminError ||
        error instanceof BrokerError ||
        error instanceof LeadershipLost;
      if (!isExpected) throw error;
    }
    this.#isRunning = false;
    this.#schedule();
  }
}
