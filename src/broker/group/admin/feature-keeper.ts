/**
 * Raises the feature level of the group by itself, once every member has run a program that supports the next
 * one for a while: until then an upgrade can be taken back node by node, afterwards it cannot. The raise is an
 * ordinary change, with the checks and the line in the audit trail of one that an operator asks for.
 */

import { PhysicalOffset } from '../../../base/units.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { AdminError } from '../../../protocol/admin/admin.ts';
import type { Replica } from '../../../replica/replica.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { LeadershipLost } from '../../common/leadership-lost.ts';
import {
  FEATURE_LOOK_PERIOD_MS,
  FEATURE_NEW_GROUP_LOOK_MS,
  FEATURE_NEW_GROUP_MS,
  FEATURE_SETTLED_MS,
} from './limits.ts';
import type { Situation } from './situation.ts';

export interface FeatureKeeperOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly situation: Situation;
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
  #timer: Timer | null = null;
  /** What every member supports, and how long this leader has seen it. */
  #able: Able | null = null;
  /** Until then the group counts as new, whatever it has stored since this leader began. */
  #newUntilMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: FeatureKeeperOptions) {
    this.#options = options;
    const { replica } = options;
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
    this.#able = null;
    const isNew = isLeader && this.#isEmpty;
    if (isNew) this.#newUntilMs = this.#options.clock.monotonicMs() + FEATURE_NEW_GROUP_MS;
    if (isLeader) this.#lookLater();
  }

  /** A group that has never stored a message has nothing to go back for. */
  get #isEmpty(): boolean {
    return this.#options.replica.state.storeTimeFrom(PhysicalOffset(0)) === null;
  }

  /** Its members are still starting, and its first client may need the level. */
  get #isNew(): boolean {
    return this.#options.clock.monotonicMs() < this.#newUntilMs;
  }

  /** Only while there is something to raise: nobody is asked for nothing. */
  #lookLater(): void {
    const { replica, clock } = this.#options;
    const isDone = replica.state.featureLevel >= this.#levelMax;
    if (this.#isClosed || isDone || replica.leadership() === null) return;
    const afterMs = this.#isNew ? FEATURE_NEW_GROUP_LOOK_MS : FEATURE_LOOK_PERIOD_MS;
    this.#timer = clock.setTimer(afterMs, () => {
      this.#timer = null;
      // It rejects for bugs only, which end the process.
      void this.#look().then(() => {
        if (this.#timer === null) this.#lookLater();
      });
    });
  }

  get #levelMax(): number {
    const { replica, levelMax } = this.#options;
    return Math.min(levelMax ?? Number.POSITIVE_INFINITY, replica.state.featureLevelMax);
  }

  async #look(): Promise<void> {
    const { replica, clock, situation, raise } = this.#options;
    const answers = await situation.answers();
    const { members } = replica.status().membership.membership;
    const levels = members.map(({ nodeId }) => answers.get(nodeId)?.health?.featureLevelMax ?? 0);
    const level = Math.min(this.#levelMax, ...levels);
    if (level <= replica.state.featureLevel) {
      this.#able = null;
      return;
    }
    if (this.#able?.level !== level) this.#able = { level, sinceMs: clock.monotonicMs() };
    const isSettled = clock.monotonicMs() - this.#able.sinceMs >= FEATURE_SETTLED_MS;
    if (!isSettled && !this.#isNew && !this.#isEmpty) return;
    try {
      await raise(level);
    } catch (error) {
      const isExpected =
        error instanceof AdminError ||
        error instanceof BrokerError ||
        error instanceof LeadershipLost;
      if (!isExpected) throw error;
    }
  }
}
