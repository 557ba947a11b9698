/**
 * This node's wall clock without its jumps. The monotonic clock detects and bridges a jump; one that lasts is accepted
 * as a correction.
 */
import type { Clock } from '../../../../io/clock.ts';
import { CLOCKS } from '../../../common/limits/cluster.ts';

/** A clock, represented by its reading at monotonic time 0 of this process. */
export type OriginMs = number;

export function isNear(a: OriginMs, b: OriginMs): boolean {
  return Math.abs(a - b) <= CLOCKS.apartMsMax;
}

/** Invariant: `#originMs` differs from `#wallOriginMs` only while a jump is being bridged. */
export class SteadyClock {
  /** The wall clock's origin at the last reading. */
  #wallOriginMs: OriginMs;
  #originMs: OriginMs;
  #lookedAtMs: number;
  #jumpedAtMs = 0;

  constructor(clock: Clock) {
    this.#lookedAtMs = clock.monotonicMs();
    this.#wallOriginMs = clock.wallMs() - this.#lookedAtMs;
    this.#originMs = this.#wallOriginMs;
  }

  /** @returns `wallOriginMs` itself unless a jump is being bridged */
  look(wallOriginMs: OriginMs, monotonicMs: number): OriginMs {
    // The longer since the last reading, the further the two clocks may have drifted apart.
    const driftMsMax = CLOCKS.apartMsMax + (monotonicMs - this.#lookedAtMs);
    const isJump = Math.abs(wallOriginMs - this.#wallOriginMs) > driftMsMax;
    const wasFollowing = this.#originMs === this.#wallOriginMs;
    if (isJump) this.#jumpedAtMs = monotonicMs;
    this.#wallOriginMs = wallOriginMs;
    this.#lookedAtMs = monotonicMs;
    const isFollowing =
      (wasFollowing && !isJump) ||
      isNear(wallOriginMs, this.#originMs) ||
      monotonicMs - this.#jumpedAtMs >= CLOCKS.jumpLastsMsMin;
    if (isFollowing) this.#originMs = wallOriginMs;
    return this.#originMs;
  }
}
