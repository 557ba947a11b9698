/** This node's own health report; needs no leader. */

import type { Clock } from '../../../../io/clock.ts';
import type { NodeHealth } from '../../../../protocol/admin/admin-report.ts';
import type { RoomReport } from '../../../../protocol/broker-api.ts';
import { withReason } from '../../../../protocol/failures/reasons.ts';
import type { SecurityReport } from '../../../../protocol/requests/security.ts';
import type { Replica, ReplicaStatus } from '../../../../replica/replica.ts';
import type { LeaderTime } from '../../core/leader/leader-time.ts';
import type { NodeFacts } from '../admin-ports.ts';

export interface LocalHealthOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly time?: LeaderTime;
  readonly facts: () => NodeFacts;
  readonly security?: () => SecurityReport;
  readonly diskRoom: () => RoomReport | null;
}

export function localHealth(options: LocalHealthOptions): NodeHealth {
  const { replica, clock, time, facts, diskRoom } = options;
  const status = replica.status();
  const { diskStats } = replica.log;
  const room = diskRoom();
  const { version, zone, uptimeMs, loopDelayMsP99, swapUsedBytes, scrubFinishedAtMs, ...told } =
    facts();
  return {
    nodeId: status.nodeId,
    storeUuid: status.storeUuid,
    version,
    zone,
    featureLevelMax: replica.state.featureLevelMax,
    state: stateOf(status, replica.leadership() !== null),
    uptimeMs: Math.floor(uptimeMs),
    wallMs: Math.floor(clock.wallMs()),
    term: status.term,
    lastIndex: status.lastIndex,
    durableIndex: status.durableIndex,
    commitIndex: status.commitIndex,
    appliedIndex: status.appliedIndex,
    logSizeBytes: logSizeBytesOf(replica, status),
    diskFreeBytes: room?.freeBytes ?? null,
    diskTotalBytes: room?.totalBytes ?? null,
    syncMsP50: diskStats.syncMsAt(0.5),
    syncMsP99: diskStats.syncMsAt(0.99),
    isDiskStalled: status.isDiskStalled,
    loopDelayMsP99,
    swapUsedBytes: swapUsedBytes === null ? null : Math.floor(swapUsedBytes),
    repair: told.repair,
    scrubFinishedAtMs,
    refused: status.refusedBy
      .map(({ nodeId, code, sentence }) => `${nodeId} (${code}): ${sentence}`)
      .join('; '),
    bootCount: replica.log.recovered.bootCount,
    departure: told.departure,
    ...(status.appliedIndex === replica.state.appliedIndex && {
      appliedTerm: replica.state.appliedTerm,
    }),
    ...(told.directory !== undefined && { directory: told.directory }),
    ...(status.isStranded && { isStranded: true }),
    ...(told.region !== undefined && { region: told.region }),
    ...(told.unrecorded !== undefined && { unrecorded: { settings: told.unrecorded } }),
    ...(told.nameServers !== undefined && { nameServers: { all: told.nameServers } }),
    ...(told.exposure !== undefined && { exposure: told.exposure.message }),
    ...withReason(told.exposure, 'exposureReason'),
    ...(options.security !== undefined && { security: options.security() }),
    ...(told.nameConflict !== undefined && { nameConflict: told.nameConflict }),
    ...(time !== undefined && { steadyMs: time.steadyMs() }),
  };
}

/** The size of the retained log. */
export function logSizeBytesOf(replica: Replica, status: ReplicaStatus): number {
  return Math.max(0, status.endOffset - replica.state.logStart.offset);
}

function stateOf(status: ReplicaStatus, isServing: boolean): NodeHealth['state'] {
  if (isServing) return 'leading';
  if (status.leader === null) return 'leaderless';
  return status.leader === status.nodeId ? 'starting' : 'following';
}
