/** What the classic connections of one port hold together. */
import { type Bound, type ByteHolder, largestHolders, Shares } from '../base/shares.ts';
import type { Clock } from '../io/clock.ts';
import { FRAME_LIMITS, FRAME_SHARES } from '../protocol/remoting/limits.ts';
import { InputScheduler } from './input-scheduler.ts';

/** A connection, with the bytes of its incomplete frame. */
export interface FrameHolder extends ByteHolder {
  /** Closes it, and gives those bytes back at once. */
  shed(): void;
}

export class FramePort {
  readonly clock: Clock;
  readonly scheduler: InputScheduler;
  readonly requests: Shares;
  readonly bytes: Shares;
  readonly #unfinished = new Set<FrameHolder>();
  readonly #unfinishedBytesMax: number;
  #unfinishedBytes = 0;

  constructor(
    clock: Clock,
    bounds: Record<keyof typeof FRAME_SHARES, Bound> = FRAME_SHARES,
    unfinishedBytesMax: number = FRAME_LIMITS.unfinishedBytesMax,
  ) {
    this.clock = clock;
    this.scheduler = new InputScheduler(clock);
    this.requests = new Shares(bounds.requests);
    this.bytes = new Shares(bounds.bytes);
    this.#unfinishedBytesMax = unfinishedBytesMax;
  }

  /** Call it after the connection's `heldBytes` has changed. It may close any connection. */
  onHeld(connection: FrameHolder, byBytes: number): void {
    if (connection.heldBytes === 0) this.#unfinished.delete(connection);
    else this.#unfinished.add(connection);
    this.#unfinishedBytes += byBytes;
    if (byBytes <= 0 || this.#unfinishedBytes <= this.#unfinishedBytesMax) return;
    for (const each of largestHolders(this.#unfinished, this.#unfinishedBytesMax)) each.shed();
  }
}
