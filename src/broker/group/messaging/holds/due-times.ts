/**
 * Wakes the leader when a held message of one kind is due. Uses one timer for all of them, and none while nothing
 * waits.
 */

import { assert } from '../../../../base/assert.ts';
import type { Timer } from '../../../../io/clock.ts';
import type { Pause } from '../../../../protocol/admin/pause.ts';
import type { RecordResult } from '../../../../store/state/derived-state.ts';
import type { HoldKind } from '../../../../store/state/tables/holds/hold-table.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import type { GroupContext } from '../../core/context.ts';

export interface DueTimesOptions {
  readonly kind: HoldKind;
  /** Nothing is due while this pause is in force in the broker group. */
  readonly pause: Pause;
  /** Called repeatedly until nothing is due, with a pause after a failure. */
  readonly work: () => Promise<'done' | 'failed'>;
}

/** Results that can make a hold due; `adminApplied` may be the end of a pause. */
const WAKING_RESULTS = new Set<RecordResult['kind']>([
  'held',
  'holdPostponed',
  'holdsEnded',
  'adminApplied',
]);

/** Invariant: at most one call of `work` runs at a time, and no timer is armed while it runs. */
export class DueTimes {
  readonly #context: GroupContext;
  readonly #options: DueTimesOptions;
  #timer: Timer | null = null;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #isLeading = false;
  #isWorking = false;

  constructor(context: GroupContext, options: DueTimesOptions) {
    this.#context = context;
    this.#options = options;
  }

  start(): void {
    this.#isLeading = true;
    this.#sleep();
  }

  stop(): void {
    this.#isLeading = false;
    this.#cancel();
  }

  /** An applied entry may add a hold that is due earlier. */
  onApplied(results: readonly RecordResult[]): void {
    if (!this.#isLeading) return;
    if (results.some(({ kind }) => WAKING_RESULTS.has(kind))) this.#sleep();
  }

  /** @param pauseMs the shortest time to sleep */
  #sleep(pauseMs = 0): void {
    if (this.#isWorking || !this.#isLeading) return;
    const { clock, state, time } = this.#context;
    const { kind, pause } = this.#options;
    const earliestMs = state.admin.paused.includes(pause) ? null : state.holds.earliestMs(kind);
    if (earliestMs !== null && earliestMs >= this.#timerAtMs && pauseMs === 0) return;
    this.#cancel();
    if (earliestMs === null) return;
    this.#timerAtMs = earliestMs;
    // The sleep is bounded, because the wall clock may be set meanwhile.
    const leftMs = Math.max(pauseMs, Math.min(earliestMs - time.nowMs(), HOLDS.sleepMsMax));
    this.#timer = clock.setTimer(Math.max(0, leftMs), () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY;
      this.#wake();
    });
  }

  #wake(): void {
    assert(!this.#isWorking, 'no timer is armed while the work runs');
    const { state, time } = this.#context;
    const { kind, work } = this.#options;
    if (state.holds.topicsDue(kind, time.nowMs()).length === 0) {
      this.#sleep();
      return;
    }
    this.#isWorking = true;
    // `work` rejects only on a bug.
    void work().then((outcome) => {
      this.#isWorking = false;
      this.#sleep(outcome === 'failed' ? HOLDS.failurePauseMs : 0);
    });
  }

  #cancel(): void {
    this.#timer?.cancel();
    this.#timerAtMs = Number.POSITIVE_INFINITY;
  }
}
