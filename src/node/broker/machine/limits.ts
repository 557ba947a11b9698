import { HOUR_MS } from '../../../base/durations.ts';

export const TURNS = {
  /** A machine has one turn for this many cores, and at least one. The other cores stay with the messages. */
  coresPerTurn: 4,
  /** Work that ends sooner needs no turn, as after an ordinary restart. */
  freeMs: 5_000,
  /** How often work renews its claim. */
  renewMs: 1_000,
  /** A claim ends when its work has ended or hung for this long. */
  lapseMs: 5_000,
  /** Work that has had its turn for this long goes on without one, so that the next can begin. */
  heldMsMax: HOUR_MS,
} as const;
