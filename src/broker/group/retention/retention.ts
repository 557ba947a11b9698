/**
 * Retention: the leader periodically checks whether the log may start later, and proposes the new start. Applying that
 * command decides what is removed, equally on all replicas; their files are deleted afterwards.
 *
 * Age uses a clock that does not jump: the time at the start of the leadership plus the monotonic time since, or the
 * current time if that is earlier. Setting the clock a week ahead deletes nothing.
 */

import { assert } from '../../../base/assert.ts';
import { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import type { Timer } from '../../../io/clock.ts';
import type { GroupContext, LeaderTask } from '../context.ts';
import type { HoldCarrier } from '../holds/hold-carrier.ts';
import { runInBackground } from '../leader/background.ts';
import { decideLogStart, type LogExtent, type RetentionLimits } from './retention-decision.ts';
import type { TopicPurger } from './topic-purger.ts';

/** Called before every decision, since what may be removed depends on the peers at that moment. */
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
  /** Wall time minus monotonic time at the start of this leadership. */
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
        // Later rounds rewrite the remaining held messages; only then does the log start move.
        if (!(await carrier.carryFrom(start.physicalOffset))) return;
        // A consumer group may have been created or reset while they were rewritten.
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
