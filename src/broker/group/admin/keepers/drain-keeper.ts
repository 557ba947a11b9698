/**
 * A drained node should not lead. If it wins an election anyway, perhaps as the only eligible node, it serves and
 * transfers leadership as soon as another voter is fit.
 */
import type { Clock, Timer } from '../../../../io/clock.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { DRAIN_PERIOD_MS } from '../limits.ts';
import { bestSuccessor } from '../plan/plan.ts';
import type { GroupObserver } from '../view/group-observer.ts';

export class DrainKeeper {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #observer: GroupObserver;
  #timer: Timer | null = null;
  #isMoving = false;
  #isClosed = false;

  constructor(replica: Replica, clock: Clock, observer: GroupObserver) {
    this.#replica = replica;
    this.#clock = clock;
    this.#observer = observer;
    replica.onLeadership((leadership) => this.#onLeadership(leadership !== null));
    this.#onLeadership(replica.leadership() !== null);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #onLeadership(isLeader: boolean): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (isLeader && !this.#isClosed) this.#lookLater();
  }

  #lookLater(): void {
    this.#timer = this.#clock.setTimer(DRAIN_PERIOD_MS, () => {
      this.#look();
      if (!this.#isClosed && this.#replica.leadership() !== null) this.#lookLater();
    });
  }

  #look(): void {
    const { nodeId, transferTo } = this.#replica.status();
    if (this.#isMoving || transferTo !== null) return;
    if (!this.#replica.state.admin.drained.includes(nodeId)) return;
    const successor = bestSuccessor(this.#observer.glance(), [nodeId]);
    if (successor === null) return;
    this.#isMoving = true;
    // It never rejects. If the transfer fails, the next period tries again.
    void this.#replica.transferLeadership(successor).then(() => {
      this.#isMoving = false;
    });
  }
}
