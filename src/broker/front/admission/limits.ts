/** Bounds of the admission of sends (ADR-38). */
import { KIB, MIB } from '../../../base/sizes.ts';

/** The sends that a node has begun. Sizes include `sendBytes` for each. */
export const SEND_WINDOW = {
  /** What a send costs besides its bytes. */
  sendBytes: KIB,
  firstBytes: 512 * KIB,
  sizeBytesMin: 128 * KIB,
  sizeBytesMax: 16 * MIB,
  /** Sends up to this size are small. Together they always have `sizeBytesMin`, also while large ones fill the window. */
  smallBytesMax: 16 * KIB,
  /** The window is sized so that a send takes this long. Acknowledgements and administration share the log with them. */
  targetMs: 250,
  /**
   * If nothing is stored for this long, the sends in progress are stalled rather than queued, and no longer count
   * against the window.
   */
  stuckMs: 1_000,
  /** A pause between two outcomes counts as work up to this length. The rest is a stall. */
  gapMsMax: 500,
} as const;

/** The sends that wait, undecoded, for room in that window. */
export const SEND_LINES = {
  /** A send must begin this long before its deadline, or within half of its time. */
  reserveMs: 500,
  /** A shorter wait is no sign of overload, whatever the deadline. */
  waitMsMin: 100,
  /** An overloaded connection is refused while its oldest send has waited this long, and then for at least as long. */
  overloadedWaitMs: 50,
  /** On an overloaded node, a send may wait only this share of its time. */
  overloadedShare: 0.25,
  /** A connection counts as overloaded until this long after its last refusal. */
  calmMs: 1_000,
  /**
   * A node counts as overloaded until this long after a send has waited too long. Its queues need that time to fill
   * again.
   */
  nodeCalmMs: 3_000,
  /**
   * With this many sends waiting, more may be queued unseen in the client. Its cancellations are then the only sign of
   * overload.
   */
  crowdedCount: 4_096,
  /** For all connections together. One may hold four times what remains free. */
  heldBytesMax: 256 * MIB,
  /** Begun in one step, so that sockets are read and timers run in between. */
  stepBytes: 256 * KIB,
  /** Begun for one connection before the next has its turn. */
  turnBytes: 16 * KIB,
  sweepPeriodMs: 50,
} as const;
