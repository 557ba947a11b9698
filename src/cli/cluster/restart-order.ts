/** Chooses the next nodes of a rolling restart. */
import { machineOf } from '../../base/machine.ts';
import type { NodeId } from '../../base/units.ts';
import { failuresSurvived, majority } from '../../client/failures-survived.ts';
import type { MemberReport, MembersReport } from '../../protocol/admin/admin-report.ts';
import { INFLIGHT_SIZE_BYTES_MAX } from '../../raft/limits.ts';

export interface GroupProgress {
  readonly report: Pick<MembersReport, 'voters' | 'members' | 'leader'>;
  /** Start time of a node's process on the caller's clock; null if the node does not answer. */
  readonly startedAt: (nodeId: NodeId) => number | null;
}

export interface Scope {
  /** Processes that started later are done. */
  readonly sinceMs: number;
  /** null: all machines. */
  readonly machine: string | null;
  /** One command restarts all brokers of a machine, whether they are due or not. */
  readonly isMachineWide: boolean;
}

export interface Round {
  readonly machine: string;
  /** For each broker group. Unless the restart is machine-wide, there is at most one. */
  readonly members: readonly (readonly MemberReport[])[];
}

/**
 * A machine with a drained node comes first, then those with standbys, and then the one with the fewest leaders, so
 * that few leaders move twice.
 *
 * @returns null if no node is left
 */
export function nextRound(groups: readonly GroupProgress[], scope: Scope): Round | null {
  const at = ({ raftAddress }: MemberReport) => machineOf(raftAddress);
  const due = groups.map((group) =>
    dueMembers(group, scope.sinceMs).filter(
      (member) => at(member) === (scope.machine ?? at(member)),
    ),
  );
  const leaders = groups.flatMap(({ report }) =>
    report.members.filter(({ nodeId }) => nodeId === report.leader),
  );
  const rankOf = (member: MemberReport): number => {
    if (member.isDrained) return -2;
    return member.isStandby ? -1 : leaders.filter((leader) => at(leader) === at(member)).length;
  };
  const [first] = due.flat().sort((a, b) => rankOf(a) - rankOf(b));
  if (first === undefined) return null;
  const machine = at(first);
  const candidates = scope.isMachineWide ? groups.map(restartable) : due;
  const there = candidates.map((all) => all.filter((member) => at(member) === machine));
  return { machine, members: scope.isMachineWide ? there : there.map((all) => all.slice(0, 1)) };
}

/** Other learners are skipped, and so are standbys that do not answer: a dead second site must not hold up the first. */
function restartable({ report, startedAt }: GroupProgress): MemberReport[] {
  return report.members.filter(({ isStandby, nodeId }) =>
    isStandby ? startedAt(nodeId) !== null : report.voters.includes(nodeId),
  );
}

/** A drained node comes first, then the standbys, and the leader last. */
function dueMembers(group: GroupProgress, sinceMs: number): readonly MemberReport[] {
  const rankOf = ({ isDrained, isStandby, nodeId }: MemberReport): number => {
    if (isDrained) return 0;
    return isStandby ? 1 : 2 + Number(nodeId === group.report.leader);
  };
  return restartable(group)
    .filter(({ isDrained, nodeId }) => isDrained || !hasStarted(group.startedAt(nodeId), sinceMs))
    .sort((a, b) => rankOf(a) - rankOf(b));
}

export function hasStarted(startedAtMs: number | null, sinceMs: number): boolean {
  return startedAtMs !== null && startedAtMs >= sinceMs;
}

/** @returns why the group could not commit without these members; null if it could, or if none of them votes */
export function missingWithout(
  report: Pick<MembersReport, 'voters' | 'outgoing' | 'members' | 'commitsInTwo'>,
  away: readonly NodeId[],
): string | null {
  const { commitsInTwo, outgoing, voters } = report;
  if (away.every((nodeId) => !voters.includes(nodeId) && !outgoing.includes(nodeId))) return null;
  const members = report.members.map((member) => ({
    ...member,
    isLive: member.isLive === true && !away.includes(member.nodeId),
  }));
  if ((failuresSurvived({ ...report, members }) ?? -1) >= 0) return null;
  const live = voters.filter((id) => members.some(({ isLive, nodeId }) => isLive && nodeId === id));
  const who = live.length === 0 ? 'none is' : `only ${live.join(', ')} live`;
  const where = commitsInTwo === undefined ? '' : ` in two ${commitsInTwo}s`;
  return `without ${away.join(', ')}, ${majority(voters.length)} of {${voters.join(',')}} must be live${where}, and ${who}`;
}

/** @returns what a restarted standby still lacks; null once it keeps up */
export function missingOfStandby({ isLive, lagBytes, nodeId }: MemberReport): string | null {
  const isClose = isLive === true && (lagBytes ?? Infinity) <= INFLIGHT_SIZE_BYTES_MAX;
  return isClose ? null : `${nodeId} is not caught up yet`;
}
