/**
 * Retention: the leader periodically checks whether the log may start later, and proposes the new start. Applying that
 * command decides what is removed, equally on all replicas; their files are deleted afterwards.
 *
 * With many queues, one command for all of them would hold up every replica. So `topicPurge` commands first remove the
 * messages from a few queues at a time, and the last command finds little left to do.
 *
 * Age uses a clock that does not jump: the time at the start of the leadership plus the monotonic time since, or the
 * current time if that is earlier. Setting the clock a week ahead deletes nothing.
 */

import { assert } from '../../../../base/assert.ts';
import { LogIndex, PhysicalOffset, type Term } from '../../../../base/units.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { Change } from '../../../../store/state/derived-state.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { type EncodedRecord, Proposer } from '../../core/leader/proposer.ts';
import { needsSteps } from '../../core/leader/stepwise-removal.ts';
import { firstUnarchivedOf } from '../archive/archived-end.ts';
import type { HoldCarrier } from '../holds/hold-carrier.ts';
import { BroadcastProgress } from './broadcast-progress.ts';
import { Pace } from './pace.ts';
import { findRemainder } from './remainder.ts';
import { carryRemainder } from './remainder-carrier.ts';
import { type Cut, RemovalBatches } from './removal-batches.ts';
import {
  confirmLogStart,
  decideLogStart,
  type LateChange,
  type LogExtent,
  type LogStartDecision,
  retentionLimitsOf,
  type SegmentStart,
} from './retention-decision.ts';
import { TopicPurger } from './topic-purger.ts';

/** Called before every decision, since what may be removed depends on the peers at that moment. */
export type RetentionBounds = () => LogExtent;

/** The bounds of a log that cannot lose its first segments. */
export const NOTHING_MAY_GO: RetentionBounds = () => ({
  segments: [],
  endOffset: PhysicalOffset(0),
  removableBefore: LogIndex(0),
});

export interface RetentionOptions {
  readonly carrier: HoldCarrier;
  readonly purger: TopicPurger;
  readonly bounds: RetentionBounds;
  readonly periodMs: number;
  readonly queuesPerEntryMax: number;
}

/** Invariant: at most one pass and one expiry run at a time. `#changes` is set exactly while a pass runs. */
export class Retention implements LeaderTask {
  readonly #context: GroupContext;
  readonly #options: RetentionOptions;
  readonly #checks: PeriodicTask;
  readonly #broadcasts: BroadcastProgress;
  /** null while this node does not lead. */
  #pace: Pace | null = null;
  /** Changes that the running pass has not seen, each once; null: no pass runs. */
  #changes: Map<string, LateChange> | null = null;
  #isExpiring = false;
  /** Wall time minus monotonic time at the start of this leadership. */
  #wallAheadMs = 0;
  /** Monotonic. Before it, no remainder is searched for. */
  #searchFromMs = 0;

  constructor(context: GroupContext, options: RetentionOptions) {
    this.#context = context;
    this.#options = options;
    this.#broadcasts = new BroadcastProgress(context);
    this.#checks = new PeriodicTask(context.clock, () => {
      if (this.#pace !== null) this.#check(this.#pace);
      return options.periodMs;
    });
    context.state.watch((changes) => this.#note(changes ?? []));
  }

  start(): void {
    const { clock, time } = this.#context;
    this.#wallAheadMs = time.nowMs() - clock.monotonicMs();
    this.#pace = new Pace(clock, this.#options.queuesPerEntryMax);
    this.#checks.start(this.#options.periodMs);
  }

  stop(): void {
    this.#pace?.close();
    this.#pace = null;
    this.#checks.stop();
  }

  #check(pace: Pace): void {
    const { clock, state, time } = this.#context;
    if (state.admin.paused.includes('deletion')) return;
    const nowMs = Math.min(time.nowMs(), Math.floor(this.#wallAheadMs + clock.monotonicMs()));
    this.#expire(nowMs, pace);
    if (this.#changes !== null) return;
    const changes = new Map<string, LateChange>();
    this.#changes = changes;
    runInBackground(async () => {
      try {
        await this.#pass(nowMs, changes, pace);
      } finally {
        this.#changes = null;
      }
    });
  }

  #note(changes: readonly Change[]): void {
    for (const change of changes) {
      if (change.kind === 'topic') this.#changes?.set(change.name, change);
      if (change.kind === 'rewind') this.#changes?.set(`${change.group} ${change.topic}`, change);
    }
  }

  #expire(nowMs: number, pace: Pace): void {
    if (this.#isExpiring) return;
    this.#isExpiring = true;
    runInBackground(async () => {
      try {
        await this.#options.purger.expire(nowMs, pace);
      } finally {
        this.#isExpiring = false;
      }
    });
  }

  async #pass(nowMs: number, changes: Map<string, LateChange>, pace: Pace): Promise<void> {
    const { clock, proposer, settings, state, subscribers } = this.#context;
    const { bounds, carrier } = this.#options;
    const limitsNow = () => retentionLimitsOf((key) => settings.get(key));
    const limits = limitsNow();
    const term = proposer.requireTerm();
    await this.#broadcasts.record(term, pace.step);
    let pullsSeenMs = Number.NEGATIVE_INFINITY;
    const unpulledOffsets = () => {
      const sinceMs = pullsSeenMs;
      pullsSeenMs = clock.monotonicMs();
      return subscribers.unpulledOffsets(sinceMs);
    };
    const own = bounds();
    const removableBefore = LogIndex(
      Math.min(own.removableBefore, firstUnarchivedOf(this.#context)),
    );
    const options = {
      state,
      extent: { ...own, removableBefore },
      limits,
      nowMs,
      unpulledOffsets,
      step: pace.step,
      findRemainder: (starts: readonly SegmentStart[]) => this.#findRemainder(starts, pace),
    };
    const decision = await decideLogStart(options);
    // Later rounds rewrite the remaining held messages; only then does the log start move.
    if (decision === null || !(await carrier.carryFrom(decision.start.physicalOffset))) return;
    const isAllowed = async () =>
      (await confirmLogStart(decision, changes, options)) &&
      !state.admin.paused.includes('deletion') &&
      decision.start.firstIndex <= firstUnarchivedOf(this.#context) &&
      // Once an operator has raised a limit, nothing more may be deleted under the old one.
      limitsNow().ageMsMax === limits.ageMsMax &&
      limitsNow().sizeBytesMax === limits.sizeBytesMax;
    if (!(await carryRemainder(this.#context, { term, decision, pace, isAllowed }))) return;
    const remover = decision.reason === 'size' ? new SizeRemover(this.#context, changes) : proposer;
    const purger = new TopicPurger({ ...this.#context, proposer: remover });
    for await (const cuts of this.#cutsBefore(decision.start.physicalOffset, pace)) {
      if (!(await purger.removeExpired(term, cuts, decision.reason, isAllowed))) return;
      await pace.rest();
    }
    if (await isAllowed()) await this.#advance(remover, term, decision, nowMs);
  }

  /**
   * Searches rarely after a failure: a backlog that is too large usually stays so, and finding that out may take many
   * reads.
   */
  async #findRemainder(starts: readonly SegmentStart[], { step }: Pace) {
    const { clock, replica } = this.#context;
    const beganMs = clock.monotonicMs();
    if (beganMs < this.#searchFromMs) return null;
    const remainder = await findRemainder({ replica, step }, starts);
    const endMs = clock.monotonicMs();
    if (remainder === null)
      this.#searchFromMs = endMs + RETENTION.searchPauseFactor * (endMs - beganMs);
    return remainder;
  }

  /**
   * Includes queues that lose nothing, so that a restarted replica loads their first messages batch by batch, and not
   * all at once when the log start moves. The last batch is left to the log start command, unless it is too large for
   * one entry.
   */
  async *#cutsBefore(beforeOffset: PhysicalOffset, pace: Pace): AsyncGenerator<readonly Cut[]> {
    const { state } = this.#context;
    const batches = new RemovalBatches(state, pace.queuesPerEntryMax);
    for (const { topic } of state.topics()) {
      yield* batches.add({ topic, beforeOffset });
      await pace.step();
    }
    if (batches.rest.some((cut) => needsSteps(this.#context, cut))) yield batches.rest;
  }

  async #advance(
    proposer: Proposer,
    term: Term,
    { start, reason }: LogStartDecision,
    atMs: number,
  ): Promise<void> {
    const { firstIndex, physicalOffset } = start;
    const { counters, state } = this.#context;
    const storeTimestampMs = state.storeTimeFrom(physicalOffset) ?? 0;
    const command = { firstIndex, physicalOffset, reason, storeTimestampMs, atMs };
    const result = await proposer.proposeCommand(term, {
      kind: 'advanceLogStart',
      ...command,
    });
    assert(result.kind === 'logStartAdvanced', 'a new log start has its own result');
    counters.expired += result.messageCount;
    counters.expiredInFlight += result.deliveryCount;
  }
}

/**
 * A proposer that aborts a removal by size if a replay, retry or reset that the decision has not seen would be applied
 * first. That message would be owed again, but deleted. The next pass makes a new decision.
 */
class SizeRemover extends Proposer {
  readonly #unseen: ReadonlyMap<string, LateChange>;

  constructor({ proposer, replica }: GroupContext, unseen: ReadonlyMap<string, LateChange>) {
    super(replica, proposer);
    this.#unseen = unseen;
  }

  override async propose(term: Term, records: readonly EncodedRecord[], onQueued?: () => void) {
    if (this.rewinds.size > 0 || this.#unseen.size > 0) throw brokerError('logBusy');
    return super.propose(term, records, onQueued);
  }
}
