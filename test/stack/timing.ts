/** The periods of a simulated replica. They are short, so that a run has many elections and snapshots. */
import { EXTENT_POLL_TICKS, PROGRESS_TIMEOUT_TICKS } from '../../src/raft/limits.ts';
import { TICK_MS } from '../../src/replica/limits.ts';

interface Slowed {
  readonly slowdown: number;
}

export function timingOf({ slowdown }: Slowed) {
  return {
    tickMs: TICK_MS * slowdown,
    timing: {
      heartbeatTicks: 2,
      idleHeartbeatTicks: 3,
      electionTimeoutTicksMin: 6,
      electionTimeoutTicksMax: 12,
      progressTimeoutTicks: PROGRESS_TIMEOUT_TICKS / slowdown,
      extentPollTicks: EXTENT_POLL_TICKS / slowdown,
    },
  };
}

/** A member that is away for as long as a crash takes is left behind. */
export function snapshotLimitsOf({ slowdown }: Slowed) {
  return {
    entriesMax: 400,
    periodMs: 5_000 * slowdown,
    pauseMsMin: 50,
    memberGraceMs: 300 * slowdown,
  };
}
