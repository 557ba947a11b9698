/**
 * The time that goes into the log and by which everything falls due. It is this node's wall clock while that is steady
 * (steady-clock.ts) and near the median of the members' clocks (admin/reconcilers/clock-reconciler.ts); otherwise it is that
 * median. Followers keep it too, so the next leader continues with the same time.
 *
 * It pauses instead of stepping back a little. It steps back far only when most clocks were corrected.
 */

import type { NodeId } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import { CLOCKS } from '../../../common/limits/cluster.ts';
import { isNear, type OriginMs, SteadyClock } from './steady-clock.ts';

/** Invariant: `nowMs` never decreases without first calling the `onSetBack` listeners. */
export class LeaderTime {
  readonly #clock: Clock;
  readonly #steady: SteadyClock;
  readonly #onSetBack: ((byMs: number) => void)[] = [];
  /** The other members' steady clocks, as last reported. */
  #peers: readonly OriginMs[] = [];
  /** When each member last mentioned a time near our own clock, since the last comparison. */
  readonly #nearAtMs = new Map<NodeId, number>();
  /** The clock chosen at the last comparison; null before the first. */
  #agreedMs: OriginMs | null = null;
  /** Callbacks that wait for the first comparison; null if the time is known. */
  #waiting: (() => void)[] | null = null;
  #lastMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#steady = new SteadyClock(clock);
  }

  nowMs(): number {
    const nowMs = this.#read().timeMs;
    const backMs = this.#lastMs - nowMs;
    if (backMs > 0 && backMs <= CLOCKS.standStillMsMax) return this.#lastMs;
    this.#lastMs = nowMs;
    if (backMs > 0) for (const listener of this.#onSetBack) listener(backMs);
    return nowMs;
  }

  /** This node's own steady clock, as reported to its peers. */
  steadyMs(): number {
    const monotonicMs = this.#clock.monotonicMs();
    const originMs = this.#steady.look(this.#clock.wallMs() - monotonicMs, monotonicMs);
    return Math.round(originMs + monotonicMs);
  }

  /** How far this node's wall clock is ahead of the time in use; 0 while it is trusted. */
  wallAheadMs(): number {
    const { wallMs, timeMs } = this.#read();
    return wallMs - timeMs;
  }

  /** The listener runs before anything uses the earlier time. */
  onSetBack(listener: (byMs: number) => void): void {
    this.#onSetBack.push(listener);
  }

  /**
   * @param peers must form a majority together with this node
   * @param storedAtMs the newest time in the log
   */
  compare(peers: readonly OriginMs[], storedAtMs: number): void {
    const monotonicMs = this.#clock.monotonicMs();
    const ownMs = this.steadyMs() - monotonicMs;
    const [earlyMs, lateMs] = middlesOf([ownMs, ...peers]);
    const isPossible = (originMs: OriginMs) =>
      originMs + monotonicMs + CLOCKS.apartMsMax >= storedAtMs;
    this.#peers = peers;
    this.#nearAtMs.clear();
    // At the first comparison, the log may prove that the earlier clock is wrong.
    this.#agreedMs ??= !isPossible(earlyMs) && isPossible(lateMs) ? lateMs : earlyMs;
    this.#agreedMs = this.#choose(ownMs);
    this.stopWaiting();
  }

  /**
   * Records the time that a member sent with a call. A delayed call looks like a wrong clock, which merely triggers a
   * comparison.
   */
  hear(nodeId: NodeId, timeMs: number | undefined): void {
    if (timeMs === undefined || !isNear(timeMs, this.steadyMs())) this.#nearAtMs.delete(nodeId);
    else this.#nearAtMs.set(nodeId, this.#clock.monotonicMs());
  }

  /** Whether a comparison would change nothing: all peers agreed at the last one, and the witnesses still do. */
  isUndisputed(peerCount: number, witnesses: readonly NodeId[]): boolean {
    const monotonicMs = this.#clock.monotonicMs();
    const ownMs = this.steadyMs() - monotonicMs;
    const isWitness = (nodeId: NodeId) =>
      monotonicMs - (this.#nearAtMs.get(nodeId) ?? -Infinity) < CLOCKS.comparePeriodMs;
    return (
      isNear(this.#agreedMs ?? Infinity, ownMs) &&
      this.#peers.length === peerCount &&
      this.#peers.every((peerMs) => isNear(peerMs, ownMs)) &&
      witnesses.every(isWitness)
    );
  }

  /** A process that has just started cannot trust its clock until it has compared it with the others. */
  waitForPeers(): void {
    this.#waiting ??= [];
  }

  get isKnown(): boolean {
    return this.#waiting === null;
  }

  /** Runs `act` at once if the time is known. */
  whenKnown(act: () => void): void {
    if (this.#waiting === null) act();
    else this.#waiting.push(act);
  }

  stopWaiting(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = null;
    for (const act of waiting) act();
  }

  #read(): { readonly wallMs: number; readonly timeMs: number } {
    const monotonicMs = this.#clock.monotonicMs();
    const wallMs = Math.floor(this.#clock.wallMs());
    const wallOriginMs = wallMs - monotonicMs;
    const originMs = this.#choose(this.#steady.look(wallOriginMs, monotonicMs));
    return {
      wallMs,
      timeMs: originMs === wallOriginMs ? wallMs : Math.floor(originMs + monotonicMs),
    };
  }

  /**
   * If two halves of the clocks disagree, keeps the clock chosen before. Otherwise takes the earlier clock, so that nothing
   * is delivered early.
   */
  #choose(ownMs: OriginMs): OriginMs {
    // Fast path: every send passes here, and the clocks nearly always agree.
    if (this.#peers.every((peerMs) => isNear(peerMs, ownMs))) return ownMs;
    const [earlyMs, lateMs] = middlesOf([ownMs, ...this.#peers]);
    const medianMs = this.#agreedMs !== null && isNear(this.#agreedMs, lateMs) ? lateMs : earlyMs;
    return isNear(ownMs, medianMs) ? ownMs : medianMs;
  }
}

/** The two middle clocks; the same one twice if the count is odd. */
function middlesOf(clocks: OriginMs[]): readonly [OriginMs, OriginMs] {
  clocks.sort((a, b) => a - b);
  return [clocks[(clocks.length - 1) >> 1] ?? 0, clocks[clocks.length >> 1] ?? 0];
}
