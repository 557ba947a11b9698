/** The Raft port: replication, forwarding, administration, repair and snapshots. */
import {
  type Server,
  type ServerDuplexStream,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { MIB } from '../../../base/sizes.ts';
import type { Gateway } from '../../../broker/cluster/gateway.ts';
import { BrokerError } from '../../../broker/common/broker-api.ts';
import type { AccessGate } from '../../../broker/front/access/access-gate.ts';
import { endWithKey, principalOfCall } from '../../../broker/front/access/grpc-principal.ts';
import { adminService } from '../../../broker/front/native/admin-service.ts';
import { brokerService } from '../../../broker/front/native/broker-service.ts';
import type { Admin } from '../../../broker/group/admin/admin.ts';
import type { Clock } from '../../../io/clock.ts';
import { type ConnectionAcceptor, createGrpcServer } from '../../../io/grpc-server.ts';
import { backupService } from '../../../replica/backup/backup-service.ts';
import {
  type GrpcPeerTransport,
  PEER_SERVER_OPTIONS,
} from '../../../replica/peers/grpc-peer-transport.ts';
import { repairService } from '../../../replica/repair/repair-service.ts';
import type { RunningReplica } from '../../../replica/replica-options.ts';
import { snapshotService } from '../../../replica/snapshot/snapshot-service.ts';
import {
  createFramedAcceptor,
  type InboundStream,
  type StreamHandlers,
} from '../../../rpc/framed/framed-acceptor.ts';
import { bind, type RpcService } from '../../../rpc/server.ts';
import { sourceOf } from '../../../store/log/repair/repair-source.ts';
import { exitWith } from '../../process/exit.ts';
import type { Logger } from '../../process/logger.ts';
import { logRepairServiceEvent } from '../logging/integrity-logging.ts';

/** Fits a forwarded send of the largest message with its envelope. */
const REQUEST_SIZE_BYTES_MAX = 32 * MIB;

/** One service of the port. */
export interface PeerService extends RpcService {
  /** The command line uses this service too, so callers need no node certificate. */
  readonly isForOperators?: boolean;
}

/** The services that other members use, such as log repair and snapshot transfer. */
export function peerServices(
  replica: RunningReplica,
  verify: PeerService,
  clock: Clock,
  logger: Logger,
): readonly PeerService[] {
  const repairs = repairService({
    source: sourceOf(replica.log, () => replica.status().commitIndex),
    isUnderRepair: false,
    clock,
    pendingMs: () => replica.log.diskStats.oldestPendingMs(),
    onEvent: (event) => logRepairServiceEvent(logger, event),
    onFatal: exitWith,
  });
  const { snapshotAnswers, backups } = replica;
  const always = [repairs, { ...verify, isForOperators: true }];
  if (snapshotAnswers === null || backups === null) return always;
  const snapshots = snapshotService(snapshotAnswers, exitWith);
  return [
    ...always,
    snapshots,
    { ...backupService(backups, clock, exitWith), isForOperators: true },
  ];
}

/** Guards a service for other nodes. The command line may call some of them as a super user. */
export function forNodes(
  access: AccessGate,
  { definition, implementation, isForOperators = false }: PeerService,
): UntypedServiceImplementation {
  const guarded = Object.entries(implementation).map(([name, answer]) => {
    const path = definition[name]?.path ?? name;
    // A rejection is a bug and ends the process.
    const guard = async (
      call: ServerDuplexStream<unknown, unknown>,
      ...rest: readonly unknown[]
    ) => {
      try {
        const principal = principalOfCall(access, call);
        if (isForOperators)
          access.requireBulkRead(await access.onRaftPort(principal), { kind: path });
        else access.requireNode(principal, { kind: path });
        if (!call.cancelled) endWithKey(access, principal, call);
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        const code = error.code === 'timeout' ? status.UNAVAILABLE : status.PERMISSION_DENIED;
        // grpc-js ends a call of any form with the code of an emitted error.
        call.emit('error', { code, details: error.message });
        return;
      }
      if (!call.cancelled) Reflect.apply(answer, implementation, [call, ...rest]);
    };
    return [name, guard];
  });
  return Object.fromEntries(guarded) as UntypedServiceImplementation;
}

export interface PeerPortTools {
  readonly admin: Pick<Admin, 'answer'>;
  readonly acceptor: ConnectionAcceptor | null;
  readonly access: AccessGate;
}

export async function listenForPeers(
  address: string,
  transport: GrpcPeerTransport,
  gateway: Pick<Gateway, 'answer'>,
  others: readonly PeerService[],
  { admin, acceptor, access }: PeerPortTools,
): Promise<Server> {
  const guarded = (each: PeerService) => ({ ...each, implementation: forNodes(access, each) });
  const streaming = [brokerService(gateway, access), guarded(transport.peerService())];
  const server = createGrpcServer({
    ...PEER_SERVER_OPTIONS,
    'grpc.max_receive_message_length': REQUEST_SIZE_BYTES_MAX,
    acceptor: createFramedAcceptor(acceptor, streamHandlersOf(streaming)),
  });
  for (const each of [...streaming, adminService(admin, access), ...others.map(guarded)]) {
    server.addService(each.definition, each.implementation);
  }
  await bind(
    server,
    address,
    (why) => `Cannot listen on ${address} for peers: ${why}. Is another broker running?`,
  );
  transport.callPeers();
  return server;
}

/** The bidirectional methods of the services, whose handlers must take an InboundStream. */
function streamHandlersOf(services: readonly PeerService[]): StreamHandlers {
  return new Map(
    services.flatMap(({ definition, implementation }) =>
      Object.entries(definition)
        .filter(([, method]) => method.requestStream && method.responseStream)
        .map(
          ([name, { path }]) =>
            [path, implementation[name] as (stream: InboundStream) => void] as const,
        ),
    ),
  );
}
