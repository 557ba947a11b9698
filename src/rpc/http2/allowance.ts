/** What one connection has used of its limits: memory, resets, and frames that carry no work. */
import { excess, invariant } from './frames.ts';
import { AUTHENTICATED_LIMITS, PORT_CROWDED_BYTES, STRANGER_LIMITS, TICK_MS } from './limits.ts';

/** The sums over the connections of a port. */
export interface PortMemory {
  heldBytes: number;
  strangersHeldBytes: number;
}

export class Allowance {
  limits = STRANGER_LIMITS;
  heldBytes = 0;
  framesLeft = STRANGER_LIMITS.idleFramesMax;
  resetsLeft = STRANGER_LIMITS.resetsMax;
  readonly #port: PortMemory;

  constructor(port: PortMemory) {
    this.#port = port;
  }

  get isStranger(): boolean {
    return this.limits === STRANGER_LIMITS;
  }

  get isPortCrowded(): boolean {
    return this.#port.heldBytes > PORT_CROWDED_BYTES;
  }

  authenticate(): void {
    invariant(this.isStranger, 'a connection authenticates once');
    this.#port.strangersHeldBytes -= this.heldBytes;
    this.limits = AUTHENTICATED_LIMITS;
    this.framesLeft = AUTHENTICATED_LIMITS.idleFramesMax;
    this.resetsLeft = AUTHENTICATED_LIMITS.resetsMax;
  }

  /** @param sizeBytes negative to release */
  hold(sizeBytes: number): void {
    this.heldBytes += sizeBytes;
    this.#port.heldBytes += sizeBytes;
    if (this.isStranger) this.#port.strangersHeldBytes += sizeBytes;
  }

  earnFrames(count: number): void {
    this.framesLeft = Math.min(this.limits.idleFramesMax, this.framesLeft + Math.floor(count));
  }

  tick(): void {
    const { idleFramesPerSecond, resetsMax, resetsPerSecond } = this.limits;
    const seconds = TICK_MS / 1_000;
    this.earnFrames(idleFramesPerSecond * seconds);
    this.resetsLeft = Math.min(resetsMax, this.resetsLeft + resetsPerSecond * seconds);
  }

  /** Spending never throws, so that a handler's `write` or `end` cannot close the connection under it. @throws ConnectionError */
  check(): void {
    invariant(this.heldBytes >= 0, 'no more is released than was held');
    if (this.framesLeft < 0) throw excess('Too many frames without a message');
    if (this.resetsLeft < 0) throw excess('Too many calls were cancelled or refused');
    if (this.heldBytes > this.limits.heldBytesMax)
      throw excess(`The connection holds more than ${this.limits.heldBytesMax} bytes`);
  }
}
