/** What the leader does about held messages when their time comes. */
import type { Clock } from '../../../io/clock.ts';
import type { DerivedState, RecordResult } from '../../../store/state/derived-state.ts';
import { HOLD_KIND } from '../../../store/state/tables/holds/hold-table.ts';
import { DueDeliverer, type DueDelivererOptions } from './due-deliverer.ts';
import { DueTimes } from './due-times.ts';
import { forgetEnded } from './hold-forgetter.ts';

export interface HoldingOptions extends DueDelivererOptions {
  readonly state: DerivedState;
  readonly clock: Clock;
}

export class Holding {
  /** One for each kind. */
  readonly #times: readonly DueTimes[];

  constructor(options: HoldingOptions) {
    const deliverer = new DueDeliverer(options);
    this.#times = [
      new DueTimes({
        ...options,
        kind: HOLD_KIND.delivery,
        pause: 'timers',
        work: () => deliverer.deliver(),
      }),
      new DueTimes({
        ...options,
        kind: HOLD_KIND.ended,
        pause: 'deletion',
        work: () => forgetEnded(options),
      }),
    ];
  }

  /** While this node leads. */
  start(): void {
    for (const times of this.#times) times.start();
  }

  stop(): void {
    for (const times of this.#times) times.stop();
  }

  onApplied(results: readonly RecordResult[]): void {
    for (const times of this.#times) times.onApplied(results);
  }
}
