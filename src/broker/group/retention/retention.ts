/**
 * Retention: the leader looks from time to time whether the log may begin later, and proposes it. What
 * goes is decided by the command when it is applied, on all replicas alike; their files follow.
 *
 * Age is measured with a clock that does not jump: the wall clock at the begin of the leadership and the
 * time since then, or the wall clock if that is earlier. Setting the clock a week ahead deletes nothing.
 */

import { assert } from '../../../base/assert.ts';
import { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import type { Timer } from '../../../io/clock.ts';
import type { GroupContext, LeaderTask } from '../context.ts';
import type { HoldCarrier } from '../holds/hold-carrier.ts';
import { runInBackground } from '../leader/background.ts';
import { decideLogStart, type LogExtent, type RetentionLimits } from './retention-decision.ts';
import type { TopicPurger } from './topic-purger.ts';

/** Asked before every decision: what may go depends on the peers of this moment. */
export type RetentionBounds = () => LogExtent;

/** For a log that cannot lose its first segments. */
export const NOTHING_MAY_GO: RetentionBounds = () => ({
  segments: [],
  endOffset: PhysicalOffset(0),
  removableBefore: LogIndex(0),
});

export interface RetentionOptions {
  readonly carrier: HoldCarrier;
  readonly purger: TopicPurger;
  readonly limits: RetentionLimits;
  readonly bounds: RetentionBounds;
  readonly periodMs: number;
}

export class Retention implements LeaderTask {
  readonly #context: GroupContext;
  readonly #options: RetentionOptions;
  #timer: Timer | null = null;
  #proposing = false;
  #isExpiring = false;
  /** Wall time less monotonic time when this leadership began. */
  #wallAheadMs = 0;

  constructor(context: GroupContext, options: RetentionOptions) {
    this.#context = context;
    this.#options = options;
  }

  start(): void {
    const { clock, time } = this.#context;
    this.#wallAheadMs = time.nowMs() - clock.monotonicMs();
    this.#checkLater();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  check(): void {
    const { clock, state, time } = this.#context;
    const { bounds, carrier, limits } = this.#options;
    if (this.#proposing || state.admin.paused.includes('deletion')) return;
    const nowMs = Math.min(time.nowMs(), Math.floor(this.#wallAheadMs + clock.monotonicMs()));
    this.#expire(nowMs);
    const extent = bounds();
    const decide = () => {
      const broadcastFrom = this.#context.subscribers.firstUnpulledOffset();
      return decideLogStart({ state, extent, limits, nowMs, broadcastFrom });
    };
    const decision = decide();
    if (decision === null) return;
    this.#proposing = true;
    runInBackground(async () => {
      try {
        const { start, reason } = decision;
        const { appliedIndex } = state;
        // The rest of what waits there follows in the next rounds; then the log begins later.
        if (!(await carrier.carryFrom(start.physicalOffset))) return;
        // While they were carried, a group may have come or been reset.
        const allowed =
          reason === 'size' && state.appliedIndex > appliedIndex ? decide() : decision;
        if (allowed === null || allowed.start.physicalOffset < start.physicalOffset) return;
        await this.#advance(start.firstIndex, start.physicalOffset, reason, nowMs);
      } finally {
        this.#proposing = false;
      }
    });
  }

  #expire(nowMs: number): void {
    if (this.#isExpiring) return;
    this.#isExpiring = true;
    runInBackground(async () => {
      try {
        await this.#options.purger.expire(nowMs);
      } finally {
        this.#isExpiring = false;
      }
    });
  }

  #checkLater(): void {
    this.#timer?.cancel();
    this.#timer = this.#context.clock.setTimer(this.#options.periodMs, () => {
      this.check();
      this.#checkLater();
    });
  }

  async #advance(
    firstIndex: LogIndex,
    physicalOffset: PhysicalOffset,
    reason: string,
    atMs: number,
  ): Promise<void> {
    const { counters, proposer, state } = this.#context;
    const storeTimestampMs = state.storeTimeFrom(physicalOffset) ?? 0;
    const command = { firstIndex, physicalOffset, reason, storeTimestampMs, atMs };
    const result = await proposer.proposeCommand(proposer.requireTerm(), {
      kind: 'advanceLogStart',
      ...command,
    });
    assert(result.kind === 'logStartAdvanced', 'a new log start has its own result');
    counters.expired += result.messageCount;
    counters.expiredInFlight += result.deliveryCount;
  }
}
