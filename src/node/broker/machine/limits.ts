import { HOUR_MS } from '../../../base/durations.ts';

export const SLOTS = {
  /** A machine has one slot for this many cores, and at least one. The other cores stay with the messages. */
  coresPerSlot: 4,
  /** Work that ends sooner needs no slot, as after an ordinary restart. */
  freeMs: 5_000,
  /** How often work renews its claim. */
  renewMs: 1_000,
  /** A claim ends when its work has ended or hung for this long. */
  lapseMs: 5_000,
  /** Work that has had its slot for this long goes on without one, so that the next can begin. */
  heldMsMax: HOUR_MS,
} as const;
