/**
 * Tells classic clients that the members of a consumer group have changed. One report can change every membership at a node,
 * and as many writes in one turn of the event loop would cost a leader its term.
 */
import { FairQueue } from '../../../../base/fair-queue.ts';
import type { Clock, Timer } from '../../../../io/clock.ts';
import { REQUEST_CODE } from '../../../../protocol/remoting/codes.ts';
import { MEMBER_NOTICES as LIMITS } from '../limits.ts';
import type { Peer } from './peer.ts';

export interface MemberNotice {
  readonly peer: Peer;
  readonly group: string;
}

/** Invariant: a connection has at most one pending notice per consumer group. */
export class MemberNotices {
  readonly #clock: Clock;
  /** The consumer groups of each connection. They leave in one write. */
  readonly #waiting = new FairQueue<Peer, Set<string>>();
  #pause: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  send(notices: readonly MemberNotice[]): void {
    for (const { peer, group } of notices) {
      const { user } = peer.seat.holder;
      this.#waiting.set(user, peer, (this.#waiting.get(user, peer) ?? new Set()).add(group));
    }
    if (this.#pause === null) this.#sendSome();
  }

  readonly #sendSome = (): void => {
    this.#pause = null;
    for (let count = 0; count < LIMITS.perTurnMax;) {
      const next = this.#waiting.shift();
      if (next === null) return;
      const [peer, groups] = next;
      for (const consumerGroup of groups)
        peer.notify(REQUEST_CODE.notifyConsumerIdsChanged, { consumerGroup });
      count += groups.size;
    }
    this.#pause = this.#clock.setTimer(LIMITS.pauseMs, this.#sendSome);
  };
}
