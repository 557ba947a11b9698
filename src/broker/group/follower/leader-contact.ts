/**
 * Tells how current this node's applied state is, by asking the leader for its position.
 *
 * Invariant: the state has everything that was acknowledged before `#confirmedAtMs`. A node that has just started, or
 * is still catching up, has no such time, so it serves nothing without a leader.
 */
import type { NodeId } from '../../../base/units.ts';
import type { Timer } from '../../../io/clock.ts';
import {
  FOLLOWER_READS_LEVEL,
  type ReadPositionRequest,
} from '../../../protocol/requests/follower-reads.ts';
import type { AnswerTo, BrokerRequest } from '../../common/broker-api.ts';
import { FOLLOWER_READS as LIMITS } from '../../common/limits.ts';
import type { GroupContext } from '../context.ts';
import { runInBackground } from '../leader/background.ts';

type Delivered = ReadPositionRequest['delivered'][number];

export class LeaderContact {
  readonly #context: GroupContext;
  readonly #nodeId: NodeId;
  /** Reads that wait for an index to be applied; each for at most `catchUpMsMax`. */
  readonly #catchingUp = new Map<() => void, number>();
  /** By consumer group and topic: what the leader has not been told yet. */
  readonly #delivered = new Map<string, Delivered>();
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  #lastLeader: NodeId | null = null;
  /** null: a leader is known. */
  #leaderlessFromMs: number | null = null;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(context: GroupContext) {
    const { replica } = context;
    this.#context = context;
    this.#nodeId = replica.status().nodeId;
    let { featureLevel } = replica.state;
    replica.onRoleChange(() => this.#onChange());
    replica.onLeadership(() => this.#onChange());
    replica.onApplied(({ index }) => {
      for (const [wake, wanted] of this.#catchingUp) if (wanted <= index) wake();
      if (featureLevel === replica.state.featureLevel) return;
      featureLevel = replica.state.featureLevel;
      this.#confirmIn(0);
    });
    this.#onChange();
  }

  /** Whether this node may answer reads that no leader confirms. */
  get mayServeAlone(): boolean {
    const { clock, followerReads } = this.#context;
    const nowMs = clock.monotonicMs();
    return (
      nowMs - (this.#leaderlessFromMs ?? nowMs) >= LIMITS.leaderlessAfterMs &&
      nowMs - this.#confirmedAtMs < followerReads.unconfirmedMsMax
    );
  }

  /** Whether this node kept up with the leader when it last asked. */
  get isCurrent(): boolean {
    const sinceMs = this.#context.clock.monotonicMs() - this.#confirmedAtMs;
    return sinceMs <= LIMITS.confirmPeriodMs + LIMITS.retryPeriodMs;
  }

  get wasLastLeader(): boolean {
    return this.#lastLeader === this.#nodeId;
  }

  /** null: no other node is known to lead, or it did not answer. */
  async ask<R extends BrokerRequest>(request: R): Promise<AnswerTo<R> | null> {
    const { nodes, replica } = this.#context;
    const leader = replica.leader();
    return leader === null || leader === this.#nodeId ? null : nodes.ask(leader, request);
  }

  /** @returns whether the applied state has everything that was acknowledged before this call */
  async confirm(): Promise<boolean> {
    const { clock, replica } = this.#context;
    const askedAtMs = clock.monotonicMs();
    const index = await this.#position();
    if (index === null) return false;
    if (replica.state.appliedIndex < index) await this.#untilApplied(index);
    if (replica.state.appliedIndex < index) return false;
    this.#confirmedAtMs = Math.max(this.#confirmedAtMs, askedAtMs);
    return true;
  }

  /** Tells the leader this node's applied index without waiting for the next period. */
  reportNow(): void {
    this.#confirmIn(0);
  }

  /** Adds to the next report for the leader's statistics. */
  noteDelivered({ group, topic, messageCount, sizeBytes }: Delivered): void {
    const key = `${group} ${topic}`;
    const before = this.#delivered.get(key);
    this.#delivered.set(key, {
      group,
      topic,
      messageCount: messageCount + (before?.messageCount ?? 0),
      sizeBytes: sizeBytes + (before?.sizeBytes ?? 0),
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const wake of this.#catchingUp.keys()) wake();
  }

  /** A report that gets no answer is not repeated: it may have been counted. */
  async #position(): Promise<number | null> {
    const { clock, counters, replica } = this.#context;
    if (replica.leader() === null) return null;
    const delivered = [...this.#delivered.values()];
    this.#delivered.clear();
    if (replica.leader() !== this.#nodeId) {
      const own = { delivered, nodeId: this.#nodeId, appliedIndex: replica.state.appliedIndex };
      return (await this.ask({ kind: 'readPosition', ...own }))?.appliedIndex ?? null;
    }
    counters.traffic.deliverAll(delivered, clock.monotonicMs());
    const outcome = await replica.readBarrier();
    return outcome.kind === 'ok' ? outcome.index : null;
  }

  #untilApplied(index: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#catchingUp.delete(wake);
        timer.cancel();
        resolve();
      };
      const timer = this.#context.clock.setTimer(LIMITS.catchUpMsMax, wake);
      this.#catchingUp.set(wake, index);
    });
  }

  #onChange(): void {
    const { clock, replica } = this.#context;
    const leader = replica.leader();
    this.#lastLeader = leader ?? this.#lastLeader;
    this.#leaderlessFromMs =
      leader === null ? (this.#leaderlessFromMs ?? clock.monotonicMs()) : null;
    if (leader !== null) this.#confirmIn(0);
  }

  #confirmIn(delayMs: number): void {
    const { clock, followerReads, state } = this.#context;
    const isOff = followerReads.behindBytesMin === null && followerReads.unconfirmedMsMax === 0;
    if (this.#isClosed || isOff || state.featureLevel < FOLLOWER_READS_LEVEL) return;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(delayMs, () =>
      runInBackground(async () => {
        const isConfirmed = await this.confirm();
        this.#confirmIn(isConfirmed ? LIMITS.confirmPeriodMs : LIMITS.retryPeriodMs);
      }),
    );
  }
}
