/**
 * The leader's watch over its standbys: it reports their lag, and bounds it by `standbyLagMaxMessages`.
 *
 * Invariant: new messages are admitted only if the applied messages that the best standby lacks, plus those admitted and
 * not applied yet, plus the new ones, are within the bound. So it never lacks more acknowledged messages than that, even
 * if the next leader acknowledges them. Copies that the broker makes count as lag, and are never refused.
 */

import type { Clock, Timer } from '../../../../io/clock.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { StandbyReport } from '../../../../protocol/requests/standby.ts';
import { standbysOf } from '../../../../raft/standbys.ts';
import type { Replica } from '../../../../replica/replica.ts';
import { STANDBYS } from '../../../common/limits/cluster.ts';
import { runInBackground } from '../leader/background.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import type { Proposer } from '../leader/proposer.ts';
import { type StandbyPosition, StandbyPositions } from './standby-positions.ts';

export interface StandbyLagOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly time: LeaderTime;
  readonly proposer: Proposer;
}

export class StandbyLag {
  readonly #options: StandbyLagOptions;
  #positions: StandbyPositions;
  /** The bound; null if there is none, or no standby that it could apply to. */
  #countMax: number | null = null;
  /** How many messages the best standby had at the last look. */
  #bestCount = 0;
  #admittedCount = 0;
  #isLeading = false;
  #timer: Timer | null = null;
  #markedAtMs = Number.NEGATIVE_INFINITY;
  #isMarking = false;
  /** Set while a new leader waits for its standbys to report their positions. */
  #firstWordUntilMs: number | null = null;
  #nextPoll: Promise<void> | null = null;
  #onLook = (): void => {};

  constructor(options: StandbyLagOptions) {
    this.#options = options;
    this.#positions = new StandbyPositions(options.replica);
    options.replica.onApplied(({ type }) => {
      if (type === 'config' && this.#isLeading) this.#onMembership();
    });
  }

  start(): void {
    const { clock, replica } = this.#options;
    this.stop();
    this.#isLeading = true;
    this.#positions = new StandbyPositions(replica);
    this.#firstWordUntilMs = clock.monotonicMs() + STANDBYS.firstWordMsMax;
    this.#onMembership();
  }

  stop(): void {
    this.#isLeading = false;
    this.#timer?.cancel();
    this.#firstWordUntilMs = null;
    this.#wake();
  }

  get countMax(): number | null {
    return this.#countMax;
  }

  /** What a send should wait for before it is refused; null if there is nothing to wait for. */
  waitOf(count: number): Promise<void> | null {
    if (this.#firstWordUntilMs === null || this.#fits(count)) return null;
    this.#nextPoll ??= new Promise((resolve) => {
      this.#onLook = resolve;
    });
    return this.#nextPoll;
  }

  /** Call `admit` in the same turn. @throws BrokerError standbyBehind */
  requireRoom(count: number): void {
    if (this.#fits(count)) return;
    const countMax = this.#countMax ?? 0;
    const lacked = this.#storedCount + this.#admittedCount - this.#bestCount;
    if (count > countMax) throw brokerError('batchAboveStandbyLag', { count, countMax });
    throw brokerError('standbyLag', { count: lacked, countMax });
  }

  /** Admits new messages, which count as lag until `settle`. */
  admit(count: number): void {
    this.#admittedCount += count;
  }

  /** Called when admitted messages are applied, or their proposal has failed. */
  settle(count: number): void {
    this.#admittedCount -= count;
  }

  /** Appends `count` new messages within the bound. @throws BrokerError standbyBehind */
  async within<T>(count: number, append: () => Promise<T>): Promise<T> {
    this.requireRoom(count);
    this.admit(count);
    try {
      return await append();
    } finally {
      this.settle(count);
    }
  }

  /** @returns null if this node does not lead, or the group has no standby */
  report(): StandbyReport | null {
    const { replica, time } = this.#options;
    const positions = this.#isLeading ? this.#positions.all() : [];
    if (positions.length === 0) return null;
    const { messageList } = replica.state.tables;
    const members = positions.map(({ nodeId, region, isConnected, isExact, messageCount }) => {
      const lagMessages = Math.max(0, messageList.next - messageCount);
      // Retention may have removed the oldest messages. They are at least as old as the first retained one.
      const oldest = Math.max(messageCount, messageList.first);
      const storedAtMs =
        oldest < messageList.next
          ? messageList.storeTimestampMs(oldest)
          : messageList.newestStoreTimestampMs;
      const lagMs = lagMessages === 0 ? 0 : Math.max(0, Math.round(time.nowMs() - storedAtMs));
      return { nodeId, region, isConnected, isExact, lagMessages, lagMs };
    });
    return { members, ...(this.#countMax !== null && { lagMaxMessages: this.#countMax }) };
  }

  get #storedCount(): number {
    return this.#options.replica.state.tables.messageList.next;
  }

  /** Checks the standbys only if the last result has no room, which keeps the cost off the path of most sends. */
  #fits(count: number): boolean {
    if (this.#countMax === null || count === 0) return true;
    const neededCount = this.#storedCount + this.#admittedCount + count - this.#countMax;
    if (this.#bestCount < neededCount) this.#refresh();
    return this.#bestCount >= neededCount;
  }

  #refresh(): readonly StandbyPosition[] {
    const positions = this.#positions.all();
    const counts = positions.map(({ messageCount }) => messageCount);
    // There is no standby in the joint phase of a switch-over, when both regions have every committed entry.
    this.#bestCount = counts.length === 0 ? this.#storedCount : Math.max(...counts);
    return positions;
  }

  #onMembership(): void {
    const { membership } = this.#options.replica.status().membership;
    const countMax = membership.policy?.standbyLagMaxMessages ?? null;
    this.#countMax = standbysOf(membership).length > 0 ? countMax : null;
    this.#poll();
  }

  #poll(): void {
    const { clock } = this.#options;
    this.#timer?.cancel();
    const positions = this.#refresh();
    const isLate = clock.monotonicMs() >= (this.#firstWordUntilMs ?? 0);
    if (isLate || positions.every(({ isExact }) => isExact)) this.#firstWordUntilMs = null;
    this.#wake();
    if (positions.length === 0) return;
    runInBackground(() => this.#positions.readOld());
    runInBackground(() => this.#mark(positions));
    const delayMs =
      this.#firstWordUntilMs === null ? STANDBYS.pollPeriodMs : STANDBYS.firstWordPollMs;
    this.#timer = clock.setTimer(delayMs, () => this.#poll());
  }

  #wake(): void {
    this.#nextPoll = null;
    this.#onLook();
  }

  /** Records the standbys' counts in the log. They change only with messages, so an idle group writes nothing. */
  async #mark(positions: readonly StandbyPosition[]): Promise<void> {
    const { clock, proposer } = this.#options;
    const isDue = clock.monotonicMs() - this.#markedAtMs >= STANDBYS.markPeriodMs;
    const moved = positions.filter(
      (each) => each.storeUuid !== null && each.messageCount !== each.markedCount,
    );
    if (this.#isMarking || !moved.some(({ isConnected }) => isDue || !isConnected)) return;
    const marks = positions.flatMap(({ storeUuid, messageCount }) =>
      storeUuid === null ? [] : [{ storeUuid, messageCount }],
    );
    this.#isMarking = true;
    this.#markedAtMs = clock.monotonicMs();
    try {
      await proposer.proposeCommand(proposer.requireTerm(), { kind: 'standbyMarksPut', marks });
    } finally {
      this.#isMarking = false;
    }
  }
}
