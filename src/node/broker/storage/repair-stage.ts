/**
 * The start-up stage of a broker with a damaged log. It fetches the missing entries from its peers, serves their
 * repairs, and reports progress until the log is complete.
 */

import type { Server } from '@grpc/grpc-js';
import { sizeText } from '../../../base/size-text.ts';
import type { AccessGate } from '../../../broker/front/access/access-gate.ts';
import { adminService } from '../../../broker/front/native/admin-service.ts';
import { brokerService } from '../../../broker/front/native/broker-service.ts';
import type { Clock } from '../../../io/clock.ts';
import { type ConnectionDoor, createGrpcServer } from '../../../io/grpc-server.ts';
import { UNDER_REPAIR } from '../../../protocol/nodes/repair.ts';
import { FLOW_WINDOW_SIZE_BYTES } from '../../../replica/limits.ts';
import { PEER_SERVER_OPTIONS } from '../../../replica/peers/grpc-peer-transport.ts';
import { createRepairClient } from '../../../replica/repair/repair-client.ts';
import { repairLog } from '../../../replica/repair/repair-log.ts';
import { RepairPace } from '../../../replica/repair/repair-pace.ts';
import { repairService } from '../../../replica/repair/repair-service.ts';
import { createSnapshotClient } from '../../../replica/snapshot/snapshot-client.ts';
import { bind } from '../../../rpc/server.ts';
import type { CommitLog } from '../../../store/log/commit-log.ts';
import type { LogRepairer } from '../../../store/log/repair/log-repairer.ts';
import { type RepairState, startRepairEndpoint } from '../../monitoring/repair-endpoint.ts';
import { exitWith } from '../../process/exit.ts';
import type { Logger } from '../../process/logger.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { logRepairEvent, logRepairServiceEvent } from '../logging/broker-logging.ts';
import { forNodes } from '../ports/peer-port.ts';

export interface RepairStageOptions {
  readonly options: BrokerOptions;
  readonly clock: Clock;
  readonly door: ConnectionDoor | null;
  readonly access: AccessGate;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Resolves with the open log, however long that takes. */
export async function repairFirst(
  first: LogRepairer,
  { options, clock, door, access, logger, signal }: RepairStageOptions,
): Promise<CommitLog> {
  let repairer = first;
  const pace = new RepairPace(clock);
  const state = () => stateOf(repairer, pace);
  const server = await listen(
    options.raft,
    { access, door },
    serviceOf(() => repairer, clock, logger),
    () => `${UNDER_REPAIR}: ${textOf(state())} (${repairer.problem})`,
  );
  const http = await startRepairEndpoint(options.http, state);
  const client = createRepairClient();
  const snapshots = createSnapshotClient();
  try {
    return await repairLog({
      repairer: first,
      members: options.members,
      client,
      snapshots,
      clock,
      signal,
      onEvent: (event) => {
        if (event.kind === 'repairProgress') pace.note(event.sizeBytes);
        logRepairEvent(logger, event);
      },
      onRepairer: (next) => {
        repairer = next;
      },
    });
  } finally {
    client.close();
    snapshots.close();
    server.forceShutdown();
    await http.close();
  }
}

function stateOf(repairer: LogRepairer, pace: RepairPace): RepairState {
  const { missing, missingCount, missingBytes } = repairer;
  return { missing, missingCount, missingBytes, bytesPerSecond: pace.bytesPerSecond() };
}

function textOf({ missing, missingBytes, bytesPerSecond }: RepairState): string {
  const size = missingBytes === null ? '' : `, ${sizeText(missingBytes)} left`;
  const rate = bytesPerSecond === 0 ? '' : `, ${sizeText(bytesPerSecond)}/s`;
  return `${missing} missing${size}${rate}`;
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

async function listen(
  address: string,
  { access, door }: Pick<RepairStageOptions, 'access' | 'door'>,
  repair: ReturnType<typeof repairService>,
  what: () => string,
): Promise<Server> {
  const server = createGrpcServer({
    ...PEER_SERVER_OPTIONS,
    flowWindowSizeBytes: FLOW_WINDOW_SIZE_BYTES,
    door,
  });
  server.addService(repair.definition, forNodes(access, repair));
  const calls = brokerService({
    answer: async () => ({ kind: 'failure', code: 'busy', message: what() }),
  });
  server.addService(calls.definition, calls.implementation);
  const administration = adminService({
    answer: async () => ({ kind: 'failure', code: 'underRepair', message: what() }),
  });
  server.addService(administration.definition, administration.implementation);
  await bind(server, address, (why) => `Cannot listen on ${address} for peers: ${why}`);
  return server;
}
