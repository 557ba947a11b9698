/**
 * Health checks. Liveness fails only if a restart would help: a node without quorum is live, or an orchestrator would
 * kill the healthy minority. Readiness tells whether clients should use this node.
 */

import { unreachable } from '../../base/assert.ts';
import { type TaskReport, taskText } from '../../base/task-progress.ts';
import { SERVED_LEVEL_MIN } from '../../protocol/level-of.ts';
import type { Replica, ReplicaStatus } from '../../replica/replica.ts';
import type { InstallStatus } from '../../replica/snapshot/snapshot-status.ts';
import type { DiskStats } from '../../store/log/commit-log.ts';
import type { DerivedState } from '../../store/state/derived-state.ts';
import type { HoldsView } from '../../store/state/features/holds/holds-view.ts';
import { LIVE_DISK_STALL_MS_MAX, READY_APPLY_LAG_MAX, READY_DISK_STALL_MS_MAX } from './limits.ts';

export interface Check {
  readonly name: string;
  readonly ok: boolean;
  /** The observed value, in words. */
  readonly detail: string;
}

/** The entries that a log under repair is missing. */
export interface RepairState {
  /** The missing entries in words, such as `entries 4 to 9`. */
  readonly missing: string;
  readonly missingCount: number;
  /** null: unknown. */
  readonly missingBytes: number | null;
}

/** The readiness of a node that has not opened all its ports yet. */
export function startingCheck(repair: RepairState | null): Check {
  if (repair === null) return { name: 'serving', ok: false, detail: 'the node is starting' };
  return { name: 'log', ok: false, detail: `under repair, ${repair.missing} missing` };
}

/** Any answer already proves that the event loop runs. */
export function liveChecks(replica: NodeView): readonly Check[] {
  const check = diskCheck(replica, LIVE_DISK_STALL_MS_MAX);
  const { diskStats } = replica.log;
  // A restart would neither free disk space nor make a slow disk faster.
  const isHung =
    diskStats.withoutProgressMs() > LIVE_DISK_STALL_MS_MAX && !diskStats.waitsForRoom();
  return [{ ...check, ok: !isHung }];
}

export interface Readiness {
  readonly replica: NodeView;
  /** True while the node is stopping. */
  readonly isDraining: () => boolean;
  /** Whether the node has recently applied what its leader had. Its own commit index only covers what it has received. */
  readonly isCaughtUp: () => boolean;
  /** Why this node refuses all clients; null or absent if it serves. Read for each request. */
  readonly refusal?: string | null;
}

/** @param staleness why the node cannot authorize users now */
export function readyChecks(node: Readiness, staleness: string | null): readonly Check[] {
  const { replica, refusal = null } = node;
  const isDraining = node.isDraining();
  const { nodeId, leader, commitIndex, appliedIndex, install } = replica.status();
  // This node has won the election, and its first entry is not applied yet.
  const isTakingOver = leader === nodeId && replica.leadership() === null;
  const applyLag = Math.max(0, commitIndex - appliedIndex);
  const hasLeader = leader !== null && !isTakingOver;
  // Without a leader the lag is unknown, and the leader check already fails.
  const isBehind = hasLeader && !node.isCaughtUp();
  const migration = replica.awaitsMigration()
    ? `the node has not reached feature level ${SERVED_LEVEL_MIN} yet`
    : null;
  const unserved = refusal ?? migration ?? (hasLeader && !isBehind ? staleness : null);
  return [
    {
      name: 'leader',
      ok: hasLeader,
      detail: leaderText(leader, isTakingOver),
    },
    {
      name: 'applied',
      ok: applyLag <= READY_APPLY_LAG_MAX && !isBehind,
      detail:
        isBehind && applyLag <= READY_APPLY_LAG_MAX
          ? `the node has not caught up with ${leader}`
          : `${applyLag} committed entries are not applied, at most ${READY_APPLY_LAG_MAX} are allowed`,
    },
    {
      name: 'snapshot',
      ok: install === null,
      detail: install === null ? 'none is needed' : installText(install),
    },
    diskCheck(replica, READY_DISK_STALL_MS_MAX),
    {
      name: 'serving',
      ok: !isDraining && unserved === null,
      detail: unserved ?? (isDraining ? 'the node is stopping' : 'in service'),
    },
  ];
}

function leaderText(leader: string | null, isTakingOver: boolean): string {
  if (leader === null) return 'no leader is known';
  return isTakingOver ? `${leader} was elected and does not serve yet` : `the leader is ${leader}`;
}

function installText({ phase, index, percent }: InstallStatus): string {
  switch (phase) {
    case 'receiving':
      return `${percent} % of the one at entry ${index} are here`;
    case 'waiting':
      return `the snapshot at entry ${index} is waiting for its log entries`;
    case 'building':
      return `derived state is being built from the snapshot at entry ${index}`;
    case 'missing':
      return 'the log needs a snapshot, and no member has offered one yet';
    default:
      unreachable(phase);
  }
}

function diskCheck(replica: NodeView, stallMsMax: number): Check {
  const { diskStats } = replica.log;
  const oldestMs = Math.round(diskStats.oldestPendingMs());
  const why = diskStats.waitsForRoom() ? ': the disk has no room for the next segment' : '';
  return {
    name: 'disk',
    ok: oldestMs <= stallMsMax,
    detail: `the oldest unfinished write is ${oldestMs} ms old, at most ${stallMsMax} ms are allowed${why}`,
  };
}

/** One line per failed check, or per check, and one per task. A plain success is only `ok`: scripts compare it. */
export function healthText(
  checks: readonly Check[],
  tasks: readonly TaskReport[],
  verbose: boolean,
): string {
  const failed = checks.filter(({ ok }) => !ok);
  const shown = verbose ? checks : failed;
  const lines = shown.map(({ name, ok, detail }) => `[${ok ? '+' : '-'}] ${name}: ${detail}`);
  if (lines.length > 0) lines.push(...tasks.map((task) => `[~] ${taskText(task)}`));
  return `${[...lines, failed.length === 0 ? 'ok' : 'failed'].join('\n')}\n`;
}

/** The part of a Replica that the HTTP endpoint reads. */
export interface NodeView extends Pick<Replica, 'awaitsMigration' | 'leadership' | 'onRoleChange'> {
  readonly state: Pick<
    DerivedState,
    | 'topic'
    | 'group'
    | 'topicCount'
    | 'groupCount'
    | 'groups'
    | 'keyedTopics'
    | 'letterHoldCounts'
    | 'featureLevel'
  > & {
    readonly admin: Pick<DerivedState['admin'], 'paused'>;
    readonly holds: Pick<HoldsView, 'total' | 'earliestMs'>;
  };
  readonly log: { readonly diskStats: DiskStats };
  status(): ReplicaStatus;
}
