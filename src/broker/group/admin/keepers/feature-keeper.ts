/**
 * Raises the feature level of the group by itself, once every member has run a program that supports the next
 * one for a while: until then an upgrade can be taken back node by node, afterwards it cannot. The raise is an
 * ordinary change, with the checks and the line in the audit trail of one that an operator asks for.
 */

import { PhysicalOffset } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { Replica } from '../../../../replica/replica.ts';
import {
  FEATURE_LOOK_PERIOD_MS,
  FEATURE_NEW_GROUP_LOOK_MS,
  FEATURE_NEW_GROUP_MS,
  FEATURE_SETTLED_MS,
} from '../limits.ts';
import type { GroupObserver } from '../view/group-observer.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface FeatureKeeperOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly observer: GroupObserver;
  /** Highest level that is raised without being asked; null: what this program supports. */
  readonly levelMax: number | null;
  /** @throws AdminError, BrokerError, LeadershipLost: it is tried again */
  readonly raise: (level: number) => Promise<unknown>;
}

interface Able {
  readonly level: number;
  readonly sinceMs: number;
}

export class FeatureKeeper {
  readonly #options: FeatureKeeperOptions;
  readonly #timer: LeaderTimer;
  /** What every member supports, and how long this leader has seen it. */
  #able: Able | null = null;
  /** Until then the group counts as new, whatever it has stored since this leader began. */
  #newUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: FeatureKeeperOptions) {
    this.#options = options;
    const { replica, clock } = options;
    replica.onLeadership((leadership) => this.#onLeadership(leadership !== null));
    this.#onLeadership(replica.leadership() !== null);
    this.#timer = new LeaderTimer(replica, clock, {
      delayMs: () => this.#delayMs(),
      run: () => this.#look(),
    });
  }

  close(): void {
    this.#timer.close();
  }

  #onLeadership(isLeader: boolean): void {
    this.#able = null;
    const isNew = isLeader && this.#isEmpty;
    if (isNew) this.#newUntilMs = this.#options.clock.monotonicMs() + FEATURE_NEW_GROUP_MS;
  }

  /** A group that has never stored a message has nothing to go back for. */
  get #isEmpty(): boolean {
    return this.#options.replica.state.storeTimeFrom(PhysicalOffset(0)) === null;
  }

  /** Its members are still starting, and its first client may need the level. */
  get #isNew(): boolean {
    return this.#options.clock.monotonicMs() < this.#newUntilMs;
  }

  #delayMs(): number | null {
    if (this.#options.replica.state.featureLevel >= this.#levelMax) return null;
    return this.#isNew ? FEATURE_NEW_GROUP_LOOK_MS : FEATURE_LOOK_PERIOD_MS;
  }

  get #levelMax(): number {
    const { replica, levelMax } = this.#options;
    return Math.min(levelMax ?? Number.POSITIVE_INFINITY, replica.state.featureLevelMax);
  }

  async #look(): Promise<void> {
    const { replica, clock, observer, raise } = this.#options;
    const answers = await observer.answers();
    const { members } = replica.status().membership.membership;
    const levels = members.map(({ nodeId }) => answers.get(nodeId)?.health?.featureLevelMax ?? 0);
    const level = Math.min(this.#levelMax, ...levels);
    if (level <= replica.state.featureLevel) {
      this.#able = null;
      return;
    }
    if (this.#able?.level !== level) this.#able = { level, sinceMs: clock.monotonicMs() };
    const isSettled = clock.monotonicMs() - this.#able.sinceMs >= FEATURE_SETTLED_MS;
    if (isSettled || this.#isNew || this.#isEmpty) await raise(level);
  }
}
