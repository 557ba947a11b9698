/** Chooses the next node of a rolling restart. */
import type { NodeId } from '../../base/units.ts';
import type { MemberReport, MembersReport } from '../../protocol/admin/admin-report.ts';
import { INFLIGHT_SIZE_BYTES_MAX } from '../../raft/limits.ts';

/** Start time of a node's process on the caller's clock; null if the node does not answer. */
export type StartedAt = (nodeId: NodeId) => number | null;

/**
 * A drained node comes first, then the standbys, and the leader last, so leadership moves only once. Other learners are
 * skipped, and so are standbys that do not answer: a dead second site must not hold up the first.
 *
 * @param sinceMs processes that started later are done
 * @returns null if no node is left
 */
export function nextToRestart(
  { voters, members, leader }: Pick<MembersReport, 'voters' | 'members' | 'leader'>,
  startedAt: StartedAt,
  sinceMs: number,
): NodeId | null {
  const isDrained = (nodeId: NodeId): boolean =>
    members.some((member) => member.nodeId === nodeId && member.isDrained);
  const isDone = (nodeId: NodeId): boolean => hasStarted(startedAt(nodeId), sinceMs);
  const halfDone = voters.filter(isDrained);
  const others = voters.filter((nodeId) => !isDone(nodeId));
  const followers = others.filter((nodeId) => nodeId !== leader);
  const standby = members.find(
    ({ isStandby, nodeId }) => isStandby && startedAt(nodeId) !== null && !isDone(nodeId),
  );
  return halfDone[0] ?? standby?.nodeId ?? followers[0] ?? others[0] ?? null;
}

export function hasStarted(startedAtMs: number | null, sinceMs: number): boolean {
  return startedAtMs !== null && startedAtMs >= sinceMs;
}

/** @returns why the group would lose its quorum without this voter; null if it would not */
export function missingWithout(
  { voters, members }: Pick<MembersReport, 'voters' | 'members'>,
  away: NodeId,
): string | null {
  const needed = Math.floor(voters.length / 2) + 1;
  const live = voters.filter(
    (nodeId) =>
      nodeId !== away &&
      members.some((member) => member.nodeId === nodeId && member.isLive === true),
  );
  if (live.length >= needed) return null;
  const who = live.length === 0 ? 'none is' : `only ${live.join(', ')} live`;
  return `without ${away}, ${needed} of {${voters.join(',')}} must be live, and ${who}`;
}

/** @returns what a restarted standby still lacks; null once it keeps up */
export function missingOfStandby({ isLive, lagBytes, nodeId }: MemberReport): string | null {
  const isClose = isLive === true && (lagBytes ?? Infinity) <= INFLIGHT_SIZE_BYTES_MAX;
  return isClose ? null : `${nodeId} is not caught up yet`;
}
