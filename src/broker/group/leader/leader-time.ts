/**
 * The time that goes into the log, and by which everything falls due. It is this node's wall clock while that is
 * steady (steady-clock.ts) and near the median of the members' clocks (admin/clock-keeper.ts); otherwise it is that
 * median. Followers keep it too, so the next leader goes on with the same time.
 *
 * It stands still instead of going back a little. It goes back far only when most clocks were corrected.
 */

import type { Clock } from '../../../io/clock.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { TRACE_TIME_LEVEL } from '../../../store/state/tables/consumers/formats.ts';
import { CLOCKS } from '../../common/limits.ts';
import { isNear, type OriginMs, SteadyClock } from './steady-clock.ts';

export class LeaderTime {
  readonly #clock: Clock;
  readonly #steady: SteadyClock;
  readonly #onSetBack: ((byMs: number) => void)[] = [];
  /** Steady clocks of the other members, as they were last heard. */
  #peers: readonly OriginMs[] = [];
  /** The clock that was gone by after the last comparison; null: there was none. */
  #agreedMs: OriginMs | null = null;
  /** null: nobody has to wait. */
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

  /** This node's own opinion, for its peers. */
  steadyMs(): number {
    const monotonicMs = this.#clock.monotonicMs();
    const originMs = this.#steady.look(this.#clock.wallMs() - monotonicMs, monotonicMs);
    return Math.round(originMs + monotonicMs);
  }

  /** How far the wall clock of this node is ahead of the time; 0 while it is gone by. */
  wallAheadMs(): number {
    const { wallMs, timeMs } = this.#read();
    return wallMs - timeMs;
  }

  /** Runs before anybody has used the earlier time. */
  onSetBack(listener: (byMs: number) => void): void {
    this.#onSetBack.push(listener);
  }

  /**
   * @param peers with this node, a majority
   * @param storedAtMs the newest time in the log
   */
  compare(peers: readonly OriginMs[], storedAtMs: number): void {
    const monotonicMs = this.#clock.monotonicMs();
    const ownMs = this.steadyMs() - monotonicMs;
    const [earlyMs, lateMs] = middlesOf([ownMs, ...peers]);
    const isPossible = (originMs: OriginMs) =>
      originMs + monotonicMs + CLOCKS.apartMsMax >= storedAtMs;
    this.#peers = peers;
    // Without a past to go by, the log may know that the earlier clock is wrong.
    this.#agreedMs ??= !isPossible(earlyMs) && isPossible(lateMs) ? lateMs : earlyMs;
    this.#agreedMs = this.#choose(ownMs);
    this.stopWaiting();
  }

  /** A process that has just started cannot tell whether its clock is right before it has heard the others. */
  waitForPeers(): void {
    this.#waiting ??= [];
  }

  get isKnown(): boolean {
    return this.#waiting === null;
  }

  /** At once if it is known. */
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

  /** Between two halves that disagree the one counts that counted before; else the earlier, by which nothing is early. */
  #choose(ownMs: OriginMs): OriginMs {
    // Every send comes by here, and nearly always all clocks agree.
    if (this.#peers.every((peerMs) => isNear(peerMs, ownMs))) return ownMs;
    const [earlyMs, lateMs] = middlesOf([ownMs, ...this.#peers]);
    const medianMs = this.#agreedMs !== null && isNear(this.#agreedMs, lateMs) ? lateMs : earlyMs;
    return isNear(ownMs, medianMs) ? ownMs : medianMs;
  }
}

/** The same twice if their number is odd. */
function middlesOf(clocks: OriginMs[]): readonly [OriginMs, OriginMs] {
  clocks.sort((a, b) => a - b);
  return [clocks[(clocks.length - 1) >> 1] ?? 0, clocks[clocks.length >> 1] ?? 0];
}

/** The time that a command carries for message traces, once the group's feature level allows it. */
export function traceTime(state: DerivedState, time: LeaderTime): { readonly atMs?: number } {
  return state.featureLevel >= TRACE_TIME_LEVEL ? { atMs: time.nowMs() } : {};
}
