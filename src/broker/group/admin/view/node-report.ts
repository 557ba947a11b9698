/** How this node sees itself and its group; needs no leader. */

import type { TaskReport } from '../../../../base/task-progress.ts';
import { pausedPhrase } from '../../../../protocol/admin/pause.ts';
import { type Worded, withReason } from '../../../../protocol/failures/reasons.ts';
import type { SecurityReport } from '../../../../protocol/requests/security.ts';
import type { Location } from '../../../../protocol/requests/sites.ts';
import type { StandbyReport } from '../../../../protocol/requests/standby.ts';
import type { NameConflict } from '../../../../protocol/requests/status.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { HoldsView } from '../../../../store/state/features/holds/holds-view.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import type {
  CertificateReport,
  CheckpointReport,
  NodeReport,
  RepairReport,
  RoomReport,
  ScrubReport,
} from '../../../common/broker-api.ts';
import { pausesOf } from './pauses.ts';
import { sitesReportOf } from './sites-report.ts';

/** What this node knows of its own integrity. */
export interface IntegrityReport {
  /** null: scrubbing is switched off. */
  readonly scrub: ScrubReport | null;
  readonly repair?: RepairReport;
  readonly checkpoints: CheckpointReport;
  /** Default: TLS is switched off. */
  readonly certificate?: CertificateReport | null;
  /** What unauthenticated callers can do from other machines, as in NodeReport. */
  readonly exposure?: Worded | undefined;
  readonly security?: SecurityReport;
  readonly nameConflict?: NameConflict | undefined;
  readonly abstention?: string | undefined;
  /** The members whose committed entries the group lacks. */
  readonly strandedCount?: number;
  readonly location?: Location;
  readonly tasks?: readonly TaskReport[];
  readonly machine?: NodeReport['machine'];
}

const UNKNOWN_INTEGRITY: IntegrityReport = {
  scrub: null,
  checkpoints: { lastIndex: null, agreedIndex: null, divergence: null },
};

/** Counts the undecided transactions, and those of them that wait for an operator. */
export function transactionCounts({
  state,
}: {
  readonly state: { readonly holds: Pick<HoldsView, 'total'> };
}) {
  const parkedCount = state.holds.total(HOLD_KIND.parked);
  return { openCount: parkedCount + state.holds.total(HOLD_KIND.transaction), parkedCount };
}

export function nodeReport(
  replica: Replica,
  room: RoomReport | null,
  integrity: IntegrityReport = UNKNOWN_INTEGRITY,
  standby: StandbyReport | null = null,
): NodeReport {
  const { scrub, repair, checkpoints, certificate = null, tasks = [] } = integrity;
  const { exposure, security, nameConflict, abstention, machine } = integrity;
  const { peers, firstIndex, keptBytes, install, ...own } = replica.status();
  const paused = pausesOf(replica, replica.status());
  const sites = sitesReportOf(replica.status(), integrity.location ?? {});
  const { diskStats } = replica.log;
  return {
    ...own,
    serving: replica.leadership() !== null,
    peers: peers.map(({ nodeId, connected, addresses, matchIndex, lagBytes }) => ({
      nodeId,
      connected,
      raftAddress: addresses?.raft ?? null,
      grpcAddress: addresses?.grpc ?? null,
      httpAddress: addresses?.http ?? null,
      matchIndex,
      lagBytes,
    })),
    disk: {
      syncCount: diskStats.syncCount,
      writtenBytes: diskStats.writtenBytes,
      oldestPendingMs: diskStats.oldestPendingMs(),
      syncMsP50: diskStats.syncMsAt(0.5),
      syncMsP99: diskStats.syncMsAt(0.99),
      room,
    },
    log: {
      firstIndex,
      keptBytes,
      install,
      startOffset: own.logStart.offset,
      endOffset: own.endOffset,
      oldestStoredMs: replica.state.storeTimeFrom(own.logStart.offset) ?? undefined,
    },
    scrub,
    checkpoints,
    certificate,
    transactions: transactionCounts(replica),
    ...(nameConflict !== undefined && { nameConflict }),
    ...(abstention !== undefined && { abstention }),
    ...(paused.length > 0 && {
      paused: pausedPhrase(paused).message,
      ...withReason(pausedPhrase(paused), 'pausedReason'),
    }),
    ...(repair !== undefined && repair.restoredCount + repair.blockCount > 0 && { repair }),
    ...(exposure !== undefined && { exposure: exposure.message }),
    ...withReason(exposure, 'exposureReason'),
    ...(security !== undefined && { security }),
    ...(sites !== null && { sites }),
    ...(standby !== null && { standby }),
    ...(tasks.length > 0 && { tasks }),
    ...(machine !== undefined && { machine }),
  };
}
