/** A short label for a node's state, from its own report and its leader's. */

import type { NodeReport } from '../protocol/broker-api.ts';
import type { GroupStatus, MemberStatus } from './cluster-status.ts';

/** A sync that takes longer counts as a stalled disk. */
const DISK_STALLED_MS = 1_000;

export type NodeState =
  | 'ready'
  | 'installing snapshot'
  | 'catching up'
  | 'no leader'
  | 'not serving yet'
  | 'disk stalled'
  | 'disk full'
  | 'diverged'
  | 'damaged'
  | 'starting'
  | 'under repair'
  | 'unreachable';

export function stateOf({ report, reason }: MemberStatus, leader: NodeReport | null): NodeState {
  if (report === null && (reason?.code === 'starting' || reason?.code === 'noUsersYet'))
    return 'starting';
  if (report === null && reason?.code === 'staleRules') return 'catching up';
  if (report === null) return reason?.code === 'underRepair' ? 'under repair' : 'unreachable';
  if (report.checkpoints.divergence !== null) return 'diverged';
  if (report.disk.oldestPendingMs > DISK_STALLED_MS) return 'disk stalled';
  if ((report.log?.install ?? null) !== null) return 'installing snapshot';
  if (report.serving) return 'ready';
  if (report.role === 'leader') return 'not serving yet';
  if (report.leader === null) return 'no leader';
  if (leader !== null && report.appliedIndex < leader.commitIndex - CATCH_UP_ENTRIES) {
    return 'catching up';
  }
  return 'ready';
}

/** Replication is always a little behind; a report is also a little old. */
const CATCH_UP_ENTRIES = 100;

/** How many of the leader's entries are not durable on this node; null if unknown. */
export function lagOf(report: NodeReport | null, leader: NodeReport | null): number | null {
  if (report === null || leader === null) return null;
  return Math.max(0, leader.lastIndex - report.durableIndex);
}

/** A node's own state, corrected by what the leader reports. */
export function shownState(node: MemberStatus, leader: NodeReport | null): NodeState {
  const state = stateOf(node, leader);
  // The node may not have noticed yet that its leader is gone.
  if (state === 'ready' && leader === null) return 'no leader';
  // A node with a full disk or unrepaired damage still serves, so these matter only if it is otherwise ready.
  if (state !== 'ready') return state;
  if (node.report?.disk.room?.level === 'full') return 'disk full';
  return (node.report?.repair?.damage ?? node.report?.scrub?.damage) == null ? state : 'damaged';
}

export function leaderOf({ leader, nodes }: GroupStatus): NodeReport | null {
  if (leader === null) return null;
  return nodes.find(({ nodeId }) => nodeId === leader)?.report ?? null;
}
