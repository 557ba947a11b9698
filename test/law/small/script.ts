/** What a small world is and does, as plain data: one topic, one consumer group, a handful of messages and a few actions. */
import type { Port } from '../world/waits.ts';

export interface Step {
  /** Ascending. It names the random stream of the step, which so stays the same when others go. */
  readonly id: number;
  readonly feature: string;
  /** It waits so long at most until the earlier steps have ended or paused. 0: it starts with the one before. */
  readonly patienceMs: number;
  /** And then so long. */
  readonly gapMs: number;
  /** For each of its pauses, the id of the step before which that ends. Further pauses end before the next step. */
  readonly until?: readonly number[];
  readonly hold?: Hold;
}

/** From the start of its step on, one wait is held (world/waits.ts). */
export interface Hold {
  readonly port: Port;
  /** The id of the step before which the wait ends. */
  readonly until: number;
  /** It ends after this time in any case. */
  readonly forMs: number;
}

export interface Shape {
  /** Including those that a step may add. */
  readonly brokerGroupCount: number;
  /** The kinds of the members of the consumer group. */
  readonly members: readonly string[];
  /** The positions in `members` of those that run from the start. */
  readonly running: readonly number[];
}

export interface SmallScript {
  readonly seed: number;
  readonly shape: Shape;
  /** What clients and actions ask `has` for. The features of the steps count too. */
  readonly features: readonly string[];
  readonly steps: readonly Step[];
}
