/** What the leader does about held messages when their time comes. */

import type { RecordResult } from '../../../store/state/derived-state.ts';
import { HOLD_KIND } from '../../../store/state/tables/holds/hold-table.ts';
import type { GroupContext, LeaderTask } from '../context.ts';
import { DueDeliverer } from './due-deliverer.ts';
import { DueTimes } from './due-times.ts';
import { forgetEnded } from './hold-forgetter.ts';

export class Holding implements LeaderTask {
  /** One for each kind. */
  readonly #times: readonly DueTimes[];

  constructor(context: GroupContext) {
    const deliverer = new DueDeliverer(context);
    this.#times = [
      new DueTimes(context, {
        kind: HOLD_KIND.delivery,
        pause: 'timers',
        work: () => deliverer.deliver(),
      }),
      new DueTimes(context, {
        kind: HOLD_KIND.ended,
        pause: 'deletion',
        work: () => forgetEnded(context),
      }),
    ];
  }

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
