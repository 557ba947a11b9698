/** How a node is, in two words, from what it and its leader say. */
import type { NodeReport } from '../protocol/broker-api.ts';
import { UNDER_REPAIR } from '../protocol/nodes/repair.ts';
import type { GroupStatus, MemberStatus } from './cluster-status.ts';

/** A sync that takes longer is no longer slow: the disk does not answer. */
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
  | 'under repair'
  | 'unreachable';

export function stateOf({ report, why }: MemberStatus, leader: NodeReport | null): NodeState {
  if (report === null) return why.includes(UNDER_REPAIR) ? 'under repair' : 'unreachable';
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

/** Entries that the leader has and this disk has not; null: unknown. */
export function lagOf(report: NodeReport | null, leader: NodeReport | null): number | null {
  if (report === null || leader === null) return null;
  return Math.max(0, leader.lastIndex - report.durableIndex);
}

/** What a follower says of itself, put right by what is known of the group. */
export function shownState(node: MemberStatus, leader: NodeReport | null): NodeState {
  const state = stateOf(node, leader);
  // It may not have noticed yet that the leader it follows is gone.
  if (state === 'ready' && leader === null) return 'no leader';
  // It serves on, except for sends: worth a word, and no reason to wait for anything.
  if (state !== 'ready') return state;
  if (node.report?.disk.room?.level === 'full') return 'disk full';
  return node.report?.scrub?.damage == null ? state : 'damaged';
}

export function leaderOf({ leader, nodes }: GroupStatus): NodeReport | null {
  if (leader === null) return null;
  return nodes.find(({ nodeId }) => nodeId === leader)?.report ?? null;
}
