/**
 * Tells how current this node's applied state is, by asking the leader for its position.
 *
 * Invariant: the state has everything that was acknowledged before `confirmedAtMs`. A node that has just started, or
 * is still catching up, has no such time, so it serves nothing without a leader.
 */

import type { NodeId } from '../../../../base/units.ts';
import type { Timer } from '../../../../io/clock.ts';
import type { ReadPositionRequest } from '../../../../protocol/requests/follower-reads.ts';
import type { AnswerTo, BrokerRequest } from '../../../common/broker-api.ts';
import { FRESHNESS } from '../../../common/freshness.ts';
import { FOLLOWER_READS as LIMITS } from '../../../common/limits/pull.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';

type Delivered = ReadPositionRequest['delivered'][number];
export type PositionRequest = ReadPositionRequest;
export type Position = Omit<AnswerTo<ReadPositionRequest>, 'kind'>;

/** A question for the leader's position. Its number orders it among events of the same instant. */
export interface Question {
  readonly number: number;
  readonly askedAtMs: number;
}

/** What else travels with the question for the position (access-freshness.ts). */
export interface ContactObserver {
  readonly periodMs?: number;
  readonly report: () => Pick<ReadPositionRequest, 'hasKey' | 'isStale'>;
  /** `own`: this node leads, and a majority has confirmed that. */
  readonly onPosition: (question: Question, position: Position | 'own') => void;
  /** Called when the position is applied or the wait for it is over. null: there was no answer, or no leader to ask. */
  readonly onOutcome: (answered: Question | null) => void;
}

interface Target {
  readonly index: number;
  /** A majority has confirmed the index. If false, it comes from the leader's status and is used only for readiness. */
  readonly isProof: boolean;
}

/** Covers about 30 s of retries. Older positions are of no use to a node that is further behind. */
const UNREACHED_MAX = 64;

export class LeaderContact {
  /** The state has everything that was acknowledged before this time. */
  confirmedAtMs = Number.NEGATIVE_INFINITY;
  /** The last time at which the state matched that of a leader which no majority had confirmed. */
  levelAtMs = Number.NEGATIVE_INFINITY;
  questionCount = 0;
  /** The last question whose position is applied. */
  confirmedNumber = 0;
  readonly #context: GroupContext;
  readonly #observer: ContactObserver;
  readonly #nodeId: NodeId;
  /** Reads that wait for an index to be applied; each for at most `catchUpMsMax`. */
  readonly #catchingUp = new Map<() => void, number>();
  /** Deliveries not yet reported to the leader, by consumer group and topic. */
  readonly #delivered = new Map<string, Delivered>();
  /** Positions that are not applied yet, oldest first. */
  #unreached: (Question & Target)[] = [];
  #confirmedIndex = 0;
  #caughtUpAtMs = Number.NEGATIVE_INFINITY;
  /** `again`: the next question follows this one at once. */
  #asking: 'no' | 'yes' | 'again' = 'no';
  #lastLeader: NodeId | null = null;
  /** null: a leader is known. */
  #leaderlessFromMs: number | null = null;
  #timer: Timer | null = null;
  /** The pending timer has a delay of 0. */
  #isDue = false;
  #isClosed = false;

  constructor(context: GroupContext, observer: ContactObserver) {
    const { replica } = context;
    this.#context = context;
    this.#observer = observer;
    this.#nodeId = replica.status().nodeId;
    replica.onRoleChange(() => this.#onChange());
    replica.onLeadership(() => this.#onChange());
    replica.state.watch((changes) => {
      if (changes === null) this.#onReplaced();
    });
    replica.onApplied(({ index }) => {
      if (this.#unreached.length > 0) this.#noteReached();
      for (const [wake, wanted] of this.#catchingUp) if (wanted <= index) wake();
    });
    this.#onChange();
  }

  /** Whether this node may answer reads that no leader confirms. */
  get mayServeAlone(): boolean {
    const { clock, followerReads } = this.#context;
    const nowMs = clock.monotonicMs();
    return (
      nowMs - (this.#leaderlessFromMs ?? nowMs) >= LIMITS.leaderlessAfterMs &&
      nowMs - this.confirmedAtMs < followerReads.unconfirmedMsMax
    );
  }

  /** Whether this node kept up with the leader when it last asked. */
  get isCurrent(): boolean {
    const sinceMs = this.#context.clock.monotonicMs() - this.confirmedAtMs;
    return sinceMs <= LIMITS.confirmPeriodMs + LIMITS.retryPeriodMs;
  }

  /** Whether this node has lately applied a position of the leader promptly. */
  get isCaughtUp(): boolean {
    return this.#context.clock.monotonicMs() - this.#caughtUpAtMs <= FRESHNESS.caughtUpForMs;
  }

  get hasKnownLeader(): boolean {
    return this.#lastLeader !== null;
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
    const question = { number: ++this.questionCount, askedAtMs: clock.monotonicMs() };
    const target = await this.#position(question);
    if (target !== null) {
      this.#unreached = [...this.#unreached.slice(1 - UNREACHED_MAX), { ...question, ...target }];
      this.#noteReached();
      if (target.isProof && replica.state.appliedIndex < target.index)
        await this.#untilApplied(target.index);
    }
    const isAnswered = target?.isProof === true;
    this.#observer.onOutcome(isAnswered ? question : null);
    return isAnswered && replica.state.appliedIndex >= target.index;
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

  /** A report without an answer is not repeated, because the leader may already have counted it. */
  async #position(question: Question): Promise<Target | null> {
    const { clock, counters, replica } = this.#context;
    if (replica.leader() === null) return null;
    const delivered = [...this.#delivered.values()];
    this.#delivered.clear();
    if (replica.leader() !== this.#nodeId) return this.#askLeader(question, delivered);
    counters.traffic.deliverAll(delivered, clock.monotonicMs());
    const outcome = await replica.readBarrier();
    if (outcome.kind !== 'ok') return null;
    this.#observer.onPosition(question, 'own');
    return { index: outcome.index, isProof: true };
  }

  async #askLeader(question: Question, delivered: readonly Delivered[]): Promise<Target | null> {
    const { replica, state, time } = this.#context;
    const [leader, steadyMs] = [replica.leader(), time.steadyMs()];
    const own = { delivered, nodeId: this.#nodeId, appliedIndex: state.appliedIndex, steadyMs };
    const request = { kind: 'readPosition', ...own, ...this.#observer.report() } as const;
    const position = await this.ask(request);
    if (position !== null) {
      if (leader !== null) time.hear(leader, position.timeMs);
      this.#observer.onPosition(question, position);
      return { index: position.appliedIndex, isProof: true };
    }
    const status = (await this.ask({ kind: 'status' }))?.status;
    if (status?.role !== 'leader') return null;
    if (state.appliedIndex >= status.commitIndex) this.levelAtMs = question.askedAtMs;
    return status.serving ? { index: status.commitIndex, isProof: false } : null;
  }

  #noteReached(): void {
    const { clock, state } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#unreached = this.#unreached.filter(({ askedAtMs, index, isProof, number }) => {
      if (index > state.appliedIndex) return true;
      // Readiness needs no proof, and must not depend on the leader accepting administration from this address.
      if (nowMs - askedAtMs <= FRESHNESS.caughtUpMsMax) this.#caughtUpAtMs = nowMs;
      if (!isProof) return false;
      this.confirmedAtMs = Math.max(this.confirmedAtMs, askedAtMs);
      this.confirmedNumber = Math.max(this.confirmedNumber, number);
      this.#confirmedIndex = Math.max(this.#confirmedIndex, index);
      return false;
    });
  }

  /** A state that was rebuilt from a snapshot can be older than the one that it replaces. */
  #onReplaced(): void {
    if (this.#context.state.appliedIndex < this.#confirmedIndex) {
      this.confirmedAtMs = Number.NEGATIVE_INFINITY;
      this.#caughtUpAtMs = Number.NEGATIVE_INFINITY;
    }
    this.#confirmIn(0);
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
    if (leader === null) this.#timer?.cancel();
    this.#isDue &&= leader !== null;
    this.#leaderlessFromMs =
      leader === null ? (this.#leaderlessFromMs ?? clock.monotonicMs()) : null;
    if (leader !== null) this.#confirmIn(0);
    else this.#observer.onOutcome(null);
  }

  /** Asks one question at a time. A question in progress was asked too early for this caller, so another follows it. */
  #confirmIn(delayMs: number): void {
    if (this.#isClosed || this.#context.replica.leader() === null) return;
    if (this.#asking !== 'no') {
      this.#asking = 'again';
      return;
    }
    if (this.#isDue) return;
    this.#timer?.cancel();
    this.#isDue = delayMs === 0;
    this.#timer = this.#context.clock.setTimer(
      delayMs,
      () => runInBackground(() => this.#poll()),
      'periodic',
    );
  }

  async #poll(): Promise<void> {
    const { periodMs = LIMITS.confirmPeriodMs } = this.#observer;
    const isAgain = () => this.#asking === 'again';
    [this.#asking, this.#isDue] = ['yes', false];
    const pauseMs = (await this.confirm()) ? periodMs : LIMITS.retryPeriodMs;
    const delayMs = isAgain() ? 0 : pauseMs;
    this.#asking = 'no';
    this.#confirmIn(delayMs);
  }
}
