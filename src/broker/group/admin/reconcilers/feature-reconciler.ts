/**
 * Raises the group's feature level once every member has supported the next level for a while. Until then an upgrade
 * can be rolled back node by node. The raise is an ordinary change, with the usual checks and audit line.
 */

import { PhysicalOffset } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { FEATURE_POLL_PERIOD_MS, FEATURE_SETTLED_MS } from '../limits.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface FeatureReconcilerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly observer: GroupObserver;
  /** The highest level to raise automatically. */
  readonly finalLevel: number;
  /** @throws AdminError, BrokerError, LeadershipLost: the next run tries again */
  readonly raise: (level: number) => Promise<unknown>;
}

interface Able {
  readonly level: number;
  readonly sinceMs: number;
}

/**
 * Invariant: `#able` restarts when the supported level or the leadership changes, so a raise follows an unbroken wait.
 */
export class FeatureReconciler {
  readonly #options: FeatureReconcilerOptions;
  readonly #timer: LeaderTimer;
  /** The level that every member supports, and since when this leader has seen that. */
  #able: Able | null = null;

  constructor(options: FeatureReconcilerOptions) {
    this.#options = options;
    const { replica, clock } = options;
    replica.onLeadership(() => {
      this.#able = null;
    });
    this.#timer = new LeaderTimer(replica, clock, {
      delayMs: () => this.#delayMs(),
      run: () => this.#poll(),
    });
  }

  close(): void {
    this.#timer.close();
  }

  /** A group that has never stored a message needs no time for a rollback. */
  get #isEmpty(): boolean {
    return this.#options.replica.state.storeTimeFrom(PhysicalOffset(0)) === null;
  }

  #delayMs(): number | null {
    const { replica, finalLevel } = this.#options;
    return replica.state.featureLevel >= finalLevel ? null : FEATURE_POLL_PERIOD_MS;
  }

  async #poll(): Promise<void> {
    const { replica, clock, observer, finalLevel, raise } = this.#options;
    const answers = await observer.answers();
    const { members } = replica.status().membership.membership;
    const levels = members.map(({ nodeId }) => answers.get(nodeId)?.health?.featureLevelMax ?? 0);
    const level = Math.min(finalLevel, ...levels);
    if (level <= replica.state.featureLevel) {
      this.#able = null;
      return;
    }
    if (this.#able?.level !== level) this.#able = { level, sinceMs: clock.monotonicMs() };
    const isSettled = clock.monotonicMs() - this.#able.sinceMs >= FEATURE_SETTLED_MS;
    if (isSettled || this.#isEmpty) await raise(level);
  }
}
