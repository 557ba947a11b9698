/**
 * The wall clock of this node without its jumps. The monotonic clock shows them and bridges them; one that lasts is a
 * correction, and is followed.
 */
import type { Clock } from '../../../io/clock.ts';
import { CLOCKS } from '../../common/limits.ts';

/** A clock, as what it reads when the monotonic clock of this process reads 0. */
export type OriginMs = number;

export function isNear(a: OriginMs, b: OriginMs): boolean {
  return Math.abs(a - b) <= CLOCKS.apartMsMax;
}

export class SteadyClock {
  /** Of the wall clock at the last look. */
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
    // The longer nobody has looked, the further the two clocks may have drifted.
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
