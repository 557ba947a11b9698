/**
 * The start-up stage of a broker with a damaged log. It fetches the missing entries from its peers, serves their
 * repairs, and reports progress until the log is complete.
 */

import type { AccessGate } from '../../../broker/front/access/access-gate.ts';
import { createGrpcAdminTransport } from '../../../broker/group/admin/admin-ports.ts';
import type { Clock } from '../../../io/clock.ts';
import { createRepairClient } from '../../../replica/repair/repair-client.ts';
import { repairLog } from '../../../replica/repair/repair-log.ts';
import { repairService } from '../../../replica/repair/repair-service.ts';
import { createSnapshotClient } from '../../../replica/snapshot/snapshot-client.ts';
import type { MustYield } from '../../../replica/yielding.ts';
import type { CommitLog } from '../../../store/log/commit-log.ts';
import type { LogRepairer } from '../../../store/log/repair/log-repairer.ts';
import { exitWith } from '../../process/exit.ts';
import type { Logger } from '../../process/logger.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { logRepairEvent, logRepairServiceEvent } from '../logging/integrity-logging.ts';
import { ServingWatch } from '../machine/serving-watch.ts';
import { forNodes } from '../ports/peer-port.ts';
import type { StartStage } from '../start-stage.ts';

export interface RepairStageOptions {
  readonly options: BrokerOptions;
  readonly clock: Clock;
  readonly stage: StartStage;
  readonly access: AccessGate;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  readonly mustYield: MustYield;
}

/** Resolves with the open log, however long that takes. */
export async function repairFirst(
  first: LogRepairer,
  { options, clock, stage, access, logger, signal, mustYield }: RepairStageOptions,
): Promise<CommitLog> {
  let repairer = first;
  let done = 0;
  const noteProgress = (): void => {
    const { missingBytes } = repairer;
    const total = missingBytes === null ? null : done + missingBytes;
    stage.tasks.note({ kind: 'repair', unit: 'bytes', done, total });
  };
  stage.repair = first;
  const service = serviceOf(() => repairer, clock, logger);
  const server = await stage.openPeerPort();
  server.addService(service.definition, forNodes(access, service));
  const client = createRepairClient();
  const snapshots = createSnapshotClient();
  const serving = new ServingWatch(createGrpcAdminTransport(), clock);
  try {
    return await repairLog({
      repairer: first,
      members: options.members,
      client,
      snapshots,
      clock,
      signal,
      mustYield: (peers) => mustYield('repair') && serving.isServedBy(peers),
      onEvent: (event) => {
        if (event.kind === 'repairProgress') done += event.sizeBytes;
        if (event.kind !== 'repairDone') noteProgress();
        logRepairEvent(logger, event);
      },
      onRepairer: (next) => {
        repairer = next;
        stage.repair = next;
      },
    });
  } finally {
    client.close();
    snapshots.close();
    server.removeService(service.definition);
    stage.repair = null;
    await serving.close();
  }
}

/** `current` is a function, because each restart of the repair creates a new repairer. */
function serviceOf(current: () => LogRepairer, clock: Clock, logger: Logger) {
  return repairService({
    source: { identity: current().identity, read: (range) => current().read(range) },
    isUnderRepair: true,
    clock,
    // Only the repair writes, and it needs no priority.
    pendingMs: () => 0,
    onEvent: (event) => logRepairServiceEvent(logger, event),
    onFatal: exitWith,
  });
}
