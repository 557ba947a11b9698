/**
 * Limits the number of topics and of consumer groups. The leader judges before it proposes a creation, and apply knows
 * no limit. A lower setting therefore only refuses new names.
 */
import type { Clock } from '../../../../io/clock.ts';
import {
  CAPACITY_SETTINGS,
  type Capacities,
  type CapacitySetting,
} from '../../../../protocol/capacity.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { CAPACITY } from '../../../common/limits/metadata.ts';

export interface CapacityUsage {
  readonly setting: CapacitySetting;
  readonly count: number;
  readonly countMax: number;
  /** Creations that this process has refused. */
  readonly refusedCount: number;
}

export interface CapacityRefusal extends CapacityUsage {
  readonly sentence: string;
}

export interface CapacityOptions {
  readonly state: DerivedState;
  readonly clock: Clock;
  readonly capacities: Capacities;
  /** Called at most once in `tellPeriodMs` for each limit. */
  readonly onRefusal: (refusal: CapacityRefusal) => void;
}

interface Tally {
  readonly count: () => number;
  readonly has: (name: string) => boolean;
  /** Names whose creation is proposed. They count, so that concurrent creations do not exceed the limit. */
  readonly proposed: Set<string>;
  refusedCount: number;
  toldAtMs: number;
}

/** Invariant: a name counts against its limit from its proposal on, so concurrent creations cannot exceed the limit. */
export class Capacity {
  readonly #options: CapacityOptions;
  readonly #tallies: Readonly<Record<CapacitySetting, Tally>>;

  constructor(options: CapacityOptions) {
    const { state } = options;
    this.#options = options;
    this.#tallies = {
      'topics-max': tallyOf(
        () => state.topicCount(),
        (name) => state.topic(name) !== null,
      ),
      'consumer-groups-max': tallyOf(
        () => state.groupCount(),
        (name) => state.group(name) !== null,
      ),
    };
  }

  usage(): readonly CapacityUsage[] {
    return CAPACITY_SETTINGS.map((setting) => this.#usageOf(setting));
  }

  /**
   * Call {@link holding} in the same turn.
   * @param reserveCount how far this name may exceed the setting
   * @throws BrokerError forbidden
   */
  requireRoom(setting: CapacitySetting, name: string, reserveCount = 0): void {
    const { capacities, clock, onRefusal } = this.#options;
    const tally = this.#tallies[setting];
    const freeCount = capacities[setting] + reserveCount - tally.count();
    if (tally.proposed.size < freeCount || tally.proposed.has(name)) return;
    // A name stays in `proposed` for a moment after its creation is applied. Do not count it twice.
    if ([...tally.proposed].filter((each) => !tally.has(each)).length < freeCount) return;
    const reason = setting === 'topics-max' ? 'tooManyTopics' : 'tooManyGroups';
    const refusal = brokerError(reason, { name, countMax: capacities[setting] });
    tally.refusedCount++;
    if (clock.monotonicMs() - tally.toldAtMs >= CAPACITY.tellPeriodMs) {
      tally.toldAtMs = clock.monotonicMs();
      onRefusal({ ...this.#usageOf(setting), sentence: refusal.message });
    }
    throw refusal;
  }

  /** Counts a new name until the proposal that creates it has ended. */
  async holding<T>(setting: CapacitySetting, name: string, propose: () => Promise<T>): Promise<T> {
    const { has, proposed } = this.#tallies[setting];
    if (has(name) || proposed.has(name)) return propose();
    proposed.add(name);
    try {
      return await propose();
    } finally {
      proposed.delete(name);
    }
  }

  #usageOf(setting: CapacitySetting): CapacityUsage {
    const { count, refusedCount } = this.#tallies[setting];
    return { setting, count: count(), countMax: this.#options.capacities[setting], refusedCount };
  }
}

function tallyOf(count: Tally['count'], has: Tally['has']): Tally {
  return { count, has, proposed: new Set(), refusedCount: 0, toldAtMs: Number.NEGATIVE_INFINITY };
}
