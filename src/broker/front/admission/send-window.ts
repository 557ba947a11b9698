/**
 * How many sends a node has in progress. The window follows their latency, so whatever the bottleneck is (this node, the
 * leader, a disk or a link), the queues behind it stay short.
 *
 * Only a send that waits for its turn counts. One that a later send has overtaken waits for something else, such as another
 * broker group, and must not keep out the sends of other topics.
 */
import type { Clock } from '../../../io/clock.ts';
import { SEND_WINDOW as LIMITS } from './limits.ts';

/** The most by which one measurement multiplies the window. */
const GROWTH_MAX = 2;

/** A send in progress. */
export interface Begun {
  readonly atMs: number;
  readonly number: number;
  /** The size of all sends in progress when it began, its own included. */
  readonly usedBytes: number;
  /** Its part of the window. 0 once it has ended, was overtaken or is stuck. */
  sizeBytes: number;
  next: Begun | null;
}

/**
 * Invariant: `#usedBytes` is the sum of `sizeBytes` over the list from `#oldest` to `#newest`, which is in starting
 * order. `#smallBytes` is that of its small sends.
 */
export class SendWindow {
  readonly #clock: Clock;
  #sizeBytes: number = LIMITS.firstBytes;
  #usedBytes = 0;
  #smallBytes = 0;
  #oldest: Begun | null = null;
  #newest: Begun | null = null;
  #begunCount = 0;
  /** The first send that began since the last change of the size, and so can decide the next one. */
  #probeNumber = 0;
  #storedAtMs = Number.NEGATIVE_INFINITY;
  #workedMs = 0;
  #endedAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get hasRoom(): boolean {
    return this.#usedBytes < this.#sizeBytes;
  }

  /** One large send can fill the window for longer than a small one may wait. */
  hasRoomForSmall(sizeBytes: number): boolean {
    return sizeBytes <= LIMITS.smallBytesMax && this.#smallBytes < LIMITS.sizeBytesMin;
  }

  /** A clock that stops while no send ends, as during an election or a disk stall. */
  workedMs(nowMs: number): number {
    return this.#workedMs + Math.min(nowMs - this.#endedAtMs, LIMITS.gapMsMax);
  }

  begin(sizeBytes: number, atMs: number): Begun {
    this.#count(sizeBytes, 1);
    const begun = {
      atMs,
      number: this.#begunCount++,
      usedBytes: this.#usedBytes,
      sizeBytes,
      next: null,
    };
    if (this.#newest === null) this.#oldest = begun;
    else this.#newest.next = begun;
    this.#newest = begun;
    return begun;
  }

  end(begun: Begun, isStored: boolean): void {
    const nowMs = this.#clock.monotonicMs();
    const tookMs = nowMs - begun.atMs;
    // In an outage, sends end by their deadlines.
    if (isStored || tookMs < LIMITS.stuckMs) {
      this.#workedMs = this.workedMs(nowMs);
      this.#endedAtMs = nowMs;
    }
    if (isStored) this.#storedAtMs = nowMs;
    if (isStored && begun.number >= this.#probeNumber) this.#resize(begun.usedBytes, tookMs);
    this.#count(begun.sizeBytes, -1);
    begun.sizeBytes = 0;
    this.#release(isStored ? begun.number : -1, nowMs);
  }

  releaseStuck(nowMs: number): void {
    this.#release(-1, nowMs);
  }

  #count(sizeBytes: number, sign: 1 | -1): void {
    this.#usedBytes += sign * sizeBytes;
    if (sizeBytes <= LIMITS.smallBytesMax) this.#smallBytes += sign * sizeBytes;
  }

  /** Scales the window so that a send takes the target time. It grows only if it was full: a light load shows no capacity. */
  #resize(usedBytes: number, tookMs: number): void {
    if (tookMs <= LIMITS.targetMs && usedBytes < this.#sizeBytes) return;
    const sizeBytes =
      Math.min(usedBytes, this.#sizeBytes) * Math.min(GROWTH_MAX, LIMITS.targetMs / tookMs);
    this.#sizeBytes = Math.min(LIMITS.sizeBytesMax, Math.max(LIMITS.sizeBytesMin, sizeBytes));
    this.#probeNumber = this.#begunCount;
  }

  #release(lastNumber: number, nowMs: number): void {
    for (let each = this.#oldest; each !== null; each = this.#oldest) {
      const isStuck = nowMs - Math.max(each.atMs, this.#storedAtMs) >= LIMITS.stuckMs;
      if (each.sizeBytes > 0 && !isStuck && each.number > lastNumber) return;
      this.#count(each.sizeBytes, -1);
      this.#oldest = each.next;
      each.sizeBytes = 0;
      each.next = null;
    }
    this.#newest = null;
  }
}
