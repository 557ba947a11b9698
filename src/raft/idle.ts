/**
 * What a group does less often while it is idle: its leader sends fewer heartbeats, and its replicas sleep through ticks.
 * Election timeouts stay as they are, so a leader that fails is replaced no later.
 */
import type { CoreState } from './core-state.ts';
import type { LeaderState } from './role-state.ts';

/** A heartbeat arrives up to one tick after the last tick, and the next one may be up to one tick late. */
const HEARTBEAT_SLACK_TICKS = 2;

/** The ticks from the last heartbeat to the next. One that a peer has not answered is repeated at the usual rate. */
export function heartbeatPeriodTicks(state: CoreState, leader: LeaderState): number {
  const { config, nowTicks, log } = state;
  const sentAtTicks = nowTicks - leader.heartbeatElapsedTicks;
  if (sentAtTicks - leader.activeAtTicks < config.electionTimeoutTicksMax)
    return config.heartbeatTicks;
  if (state.commitIndex < log.lastIndex || leader.handover !== null) return config.heartbeatTicks;
  for (const { heardAtTicks, matchIndex } of leader.peers.values()) {
    if (matchIndex < log.lastIndex || heardAtTicks < sentAtTicks) return config.heartbeatTicks;
  }
  return config.idleHeartbeatTicks;
}

/** Ends the idle rate: the log has moved, a connection has changed, a peer reports trouble, or we were paused. */
export function noteActivity({ role, nowTicks }: CoreState): void {
  if (role.kind === 'leader') role.activeAtTicks = nowTicks;
}

/**
 * When a replica next needs a tick on time. The driver may deliver the ticks before that one late, up to the next input.
 *
 * @returns more than 1 only while a group exchanges nothing but heartbeats, and all of them arrive
 */
export function ticksUntilDue(state: CoreState): number {
  const { role, config, nowTicks, log } = state;
  const patienceTicks = config.idleHeartbeatTicks + HEARTBEAT_SLACK_TICKS;
  if (role.kind === 'follower' && state.hasHeardLeader) {
    const dueTicks = Math.min(patienceTicks, state.electionTimeoutTicks);
    return Math.max(1, dueTicks - state.electionElapsedTicks);
  }
  if (role.kind !== 'leader' || role.handover !== null || role.reads.waitingCount > 0) return 1;
  for (const { heardAtTicks, matchIndex } of role.peers.values()) {
    if (matchIndex < log.lastIndex || nowTicks - heardAtTicks >= patienceTicks) return 1;
  }
  return Math.max(1, heartbeatPeriodTicks(state, role) - role.heartbeatElapsedTicks);
}
