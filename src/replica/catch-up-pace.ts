/**
 * The rate at which the leader sends old entries to each lagging peer. It follows the latency of live proposals, from
 * append to apply, in rounds: a round above the baseline halves the rate, and any other round raises it.
 *
 * Invariants:
 * - The rate never falls below a floor that exceeds the group's write rate, so every lag shrinks.
 * - The baseline is learnt only in calm rounds, with no catch-up or at the floor, so it cannot drift up under the load
 *   that it limits. A baseline that is missing or old is measured at the floor.
 * - The floor is higher for a new node of a group that would not survive a failure.
 * - Nothing waits while there are no live proposals, or for a peer that the majority needs.
 *
 * The exception is a copy that waits for a slot on its machine (yielding.ts): each of its messages gets the longest pause.
 *
 * Sources: LEDBAT (RFC 6817) for yielding by delay; BBR's ProbeRTT for measuring the baseline again.
 */
import { MIB } from '../base/sizes.ts';
import type { LogIndex, NodeId } from '../base/units.ts';
import type { Clock } from '../io/clock.ts';
import type { CoreStatus } from '../raft/core-types.ts';
import type { EntryDesc } from '../raft/entry.ts';
import { isStandby, isVoter } from '../raft/membership.ts';
import { holdsMajority } from '../raft/quorum.ts';
import { holdsTwoSites } from '../raft/sites.ts';

export const CATCH_UP_PACE = {
  /** A round is long enough for many proposals, and for a change of the rate to show. */
  roundMs: 200,
  /** A group without a proposal for this long has no live sends. */
  idleMs: 1_000,
  /** Replaces `idleMs` while a proposal is open. After this long, the proposal has been lost with the leadership. */
  openMsMax: 5_000,
  /** Latency is harmed above `baseline * harmFactor + harmSlackMs`. The slack covers the noise of a fast disk. */
  harmFactor: 1.5,
  harmSlackMs: 0.5,
  fallFactor: 0.5,
  riseFactor: 1.25,
  /** The floor is this rate plus `floorWriteFactor` times the group's write rate. */
  floorBytesPerSecond: 16 * MIB,
  floorWriteFactor: 1.5,
  /** The first part of the floor for a replacement. It copies 450 GB in an hour. */
  replacementBytesPerSecond: 128 * MIB,
  /** Successive calm rounds that make a baseline. The first is not counted: earlier entries are still under way. */
  calmRoundCount: 4,
  /** The weight of one calm round in the baseline. */
  baselineWeight: 1 / 3,
  /** Live load changes, so the baseline is measured again after this long. That takes 4 % of the time. */
  baselineAgeMsMax: 20_000,
  /** Pauses stay below the core's patience of at least 100 ms, after which the core resends a message as lost. */
  pauseMsMax: 80,
} as const;

/** `needed`: commits wait for the peer. `replacement`: the peer is a learner, and the group has no voter to spare. */
export type Urgency = 'needed' | 'replacement' | 'usual';

type ProposedEntry = Pick<EntryDesc, 'index' | 'term' | 'physicalOffset' | 'sizeBytes'>;

interface Round {
  readonly sinceMs: number;
  writtenBytes: number;
  latencySumMs: number;
  latencyCount: number;
  /** Rates are for each peer, so the peer that was sent most counts. */
  readonly sentBytes: Map<NodeId, number>;
}

export class CatchUpPace {
  readonly #clock: Clock;
  readonly #urgencyOf: (peer: NodeId) => Urgency;
  readonly #mustYield: (peer: NodeId) => boolean;
  /** For each peer, the time from which it may be sent more. */
  readonly #freeAtMs = new Map<NodeId, number>();
  #round: Round;
  #last: { readonly entry: ProposedEntry; readonly atMs: number } | null = null;
  /** One proposal at a time is timed. */
  #timed: { readonly index: LogIndex; readonly sinceMs: number } | null = null;
  #baselineMs: number | null = null;
  #baselineAtMs = Number.NEGATIVE_INFINITY;
  #calmRoundCount = 0;
  #allowedBytesPerSecond = Number.POSITIVE_INFINITY;
  #floorBytesPerSecond: number = CATCH_UP_PACE.floorBytesPerSecond;

  constructor(
    clock: Clock,
    urgencyOf: (peer: NodeId) => Urgency,
    mustYield = (_peer: NodeId) => false,
  ) {
    this.#mustYield = mustYield;
    this.#clock = clock;
    this.#urgencyOf = urgencyOf;
    this.#round = newRound(clock.monotonicMs());
  }

  onProposed(entry: ProposedEntry): void {
    const nowMs = this.#clock.monotonicMs();
    const before = this.#last?.entry;
    if (before?.term === entry.term) {
      this.#endRoundIfDue(nowMs);
      // Offsets include the fillers at the ends of segments, which a peer is sent too.
      this.#round.writtenBytes += endOf(entry) - endOf(before);
    } else {
      // A proposal of an earlier leadership was timed across an election.
      this.#round = newRound(nowMs);
      this.#timed = null;
    }
    this.#last = { entry, atMs: nowMs };
    this.#timed ??= { index: entry.index, sinceMs: nowMs };
  }

  onApplied(index: LogIndex): void {
    if (this.#timed === null || index < this.#timed.index) return;
    this.#round.latencySumMs += this.#clock.monotonicMs() - this.#timed.sinceMs;
    this.#round.latencyCount += 1;
    this.#timed = null;
  }

  /** Charges the bytes to the peer. @returns how long they must wait; unused time earns no credit */
  pauseMsFor(peer: NodeId, sizeBytes: number): number {
    const nowMs = this.#clock.monotonicMs();
    this.#endRoundIfDue(nowMs);
    const { sentBytes } = this.#round;
    sentBytes.set(peer, (sentBytes.get(peer) ?? 0) + sizeBytes);
    if (this.#mustYield(peer)) return CATCH_UP_PACE.pauseMsMax;
    const idleMs = this.#timed === null ? CATCH_UP_PACE.idleMs : CATCH_UP_PACE.openMsMax;
    const isIdle = this.#last === null || nowMs - this.#last.atMs > idleMs;
    const urgency = isIdle ? 'needed' : this.#urgencyOf(peer);
    if (urgency === 'needed') return 0;
    const fromMs = Math.max(this.#freeAtMs.get(peer) ?? nowMs, nowMs);
    const { floorBytesPerSecond, replacementBytesPerSecond } = CATCH_UP_PACE;
    const raise = urgency === 'replacement' ? replacementBytesPerSecond - floorBytesPerSecond : 0;
    const rate = Math.max(this.#bytesPerSecond(nowMs), this.#floorBytesPerSecond + raise);
    const costMs = (sizeBytes * 1000) / rate;
    this.#freeAtMs.set(peer, fromMs + Math.min(costMs, CATCH_UP_PACE.pauseMsMax));
    // Timers cannot measure less than a millisecond.
    return fromMs - nowMs < 1 ? 0 : fromMs - nowMs;
  }

  #bytesPerSecond(atMs: number): number {
    if (this.#isBaselineOld(atMs)) return this.#floorBytesPerSecond;
    return Math.max(this.#allowedBytesPerSecond, this.#floorBytesPerSecond);
  }

  #isBaselineOld(atMs: number): boolean {
    return atMs - this.#baselineAtMs > CATCH_UP_PACE.baselineAgeMsMax;
  }

  #endRoundIfDue(nowMs: number): void {
    const round = this.#round;
    const tookMs = nowMs - round.sinceMs;
    if (tookMs < CATCH_UP_PACE.roundMs) return;
    this.#round = newRound(nowMs);
    for (const [peer, atMs] of this.#freeAtMs) if (atMs < nowMs) this.#freeAtMs.delete(peer);
    const sentBytesPerSecond = (Math.max(0, ...round.sentBytes.values()) * 1000) / tookMs;
    const isCalm =
      sentBytesPerSecond === 0 || this.#bytesPerSecond(round.sinceMs) === this.#floorBytesPerSecond;
    this.#calmRoundCount = isCalm ? this.#calmRoundCount + 1 : 0;
    this.#floorBytesPerSecond =
      CATCH_UP_PACE.floorBytesPerSecond +
      (CATCH_UP_PACE.floorWriteFactor * round.writtenBytes * 1000) / tookMs;
    const latencyMs = round.latencyCount === 0 ? null : round.latencySumMs / round.latencyCount;
    const wasMeasuring = this.#isBaselineOld(round.sinceMs);
    if (latencyMs !== null && this.#calmRoundCount > 1) this.#learn(latencyMs, nowMs);
    // A round that was held at the floor says nothing about the allowed rate.
    if (wasMeasuring) return;
    if (sentBytesPerSecond > 0 && this.#isHarmed(latencyMs, nowMs)) {
      this.#allowedBytesPerSecond =
        Math.min(this.#allowedBytesPerSecond, sentBytesPerSecond) * CATCH_UP_PACE.fallFactor;
    } else {
      this.#allowedBytesPerSecond =
        Math.max(this.#allowedBytesPerSecond, this.#floorBytesPerSecond) * CATCH_UP_PACE.riseFactor;
    }
  }

  #learn(latencyMs: number, nowMs: number): void {
    const beforeMs = this.#baselineMs ?? latencyMs;
    this.#baselineMs = beforeMs + (latencyMs - beforeMs) * CATCH_UP_PACE.baselineWeight;
    if (this.#calmRoundCount >= CATCH_UP_PACE.calmRoundCount) this.#baselineAtMs = nowMs;
  }

  /** In a round without an outcome, the age of the open proposal counts. */
  #isHarmed(latencyMs: number | null, nowMs: number): boolean {
    if (this.#baselineMs === null) return false;
    const seenMs = latencyMs ?? nowMs - (this.#timed?.sinceMs ?? nowMs);
    return seenMs > this.#baselineMs * CATCH_UP_PACE.harmFactor + CATCH_UP_PACE.harmSlackMs;
  }
}

type Standing = Pick<CoreStatus, 'self' | 'membership' | 'peers' | 'commitIndex'>;

export function urgencyOf(status: Standing, peer: NodeId): Urgency {
  const { membership } = status.membership;
  if (isVoter(membership, peer))
    return isNeededForMajority(status, peer, status.commitIndex) ? 'needed' : 'usual';
  // The slower follower of a busy group is seldom at the commit index, but still counts as a spare.
  const hasNoSpare = membership.voters.some((voter) => isNeededForMajority(status, voter, 0));
  return hasNoSpare && !isStandby(membership, peer) ? 'replacement' : 'usual';
}

/** Whether the working voters that have the log up to `index` could not commit without this one. */
function isNeededForMajority(status: Standing, voter: NodeId, index: number): boolean {
  const { self, peers } = status;
  const { membership } = status.membership;
  const sets = [membership.voters, membership.outgoing].filter((set) => set.includes(voter));
  const keepsUp = (id: NodeId): boolean => {
    const other = peers.find(({ nodeId }) => nodeId === id);
    if (id === voter || other === undefined) return id === self && id !== voter;
    return other.isActive && !other.isDiskStalled && other.matchIndex >= index;
  };
  return !(holdsMajority(sets, keepsUp) && holdsTwoSites(membership, keepsUp));
}

function newRound(sinceMs: number): Round {
  return { sinceMs, writtenBytes: 0, latencySumMs: 0, latencyCount: 0, sentBytes: new Map() };
}

function endOf({ physicalOffset, sizeBytes }: ProposedEntry): number {
  return physicalOffset + sizeBytes;
}
