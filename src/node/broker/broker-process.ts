/**
 * The object graph of a broker: everything is built, wired, started and stopped here, and nothing is
 * decided here. Read it from top to bottom to see how the layers meet.
 */

import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { LogIndex } from '../../base/units.ts';
import { type RunningRegistration, startRegistration } from '../../broker/cluster/registration.ts';
import { createGrpcForwardTransport } from '../../broker/common/forward-transport.ts';
import type { AccessGate } from '../../broker/front/access/access-gate.ts';
import type { NodeSecurity } from '../../broker/front/access/node-security.ts';
import { createBroker } from '../../broker/group/broker.ts';
import { GroupNodes } from '../../broker/group/leader/group-nodes.ts';
import { createAdminCallClient } from '../../client/admin-client.ts';
import { NameServerClient } from '../../client/name-server-client.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import { probeSyncMs } from '../../io/node/disk/sync-probe.ts';
import { loadMemoryRelease } from '../../io/node/memory-release.ts';
import { NodeClock } from '../../io/node/node-clock.ts';
import { LineOutput, STDOUT } from '../../io/node/process/line-output.ts';
import type { Departure } from '../../protocol/admin/admin-report.ts';
import {
  createGrpcPeerTransport,
  type GrpcPeerTransport,
} from '../../replica/peers/grpc-peer-transport.ts';
import type { NodeAddresses } from '../../replica/replica.ts';
import type { RunningReplica } from '../../replica/replica-options.ts';
import { createSnapshotClient } from '../../replica/snapshot/snapshot-client.ts';
import { startReplica } from '../../replica/start-replica.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import { openCommitLog } from '../../store/log/open-commit-log.ts';
import { BOOT_ID_SIZE_BYTES } from '../../store/log/remembered-peer.ts';
import { LogNeedsRepair } from '../../store/log/repair/log-needs-repair.ts';
import { refuseUnfinishedRecovery } from '../../store/offline/disaster-recovery/recovery-report.ts';
import { derivedHome } from '../../store/state/derived-home.ts';
import {
  type OpenDerivedStateOptions,
  openDerivedState,
} from '../../store/state/open-derived-state.ts';
import { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';
import { saveCodeCacheSoon } from '../process/code-cache.ts';
import { endWith, exitOnUncaught, exitWith } from '../process/exit.ts';
import { createLogger, type Logger } from '../process/logger.ts';
import { type NodeTls, openNodeTls } from '../process/node-tls.ts';
import { onStopSignal } from '../process/stop-signals.ts';
import { VERSION } from '../process/version.ts';
import { settleFounding } from './bootstrap.ts';
import { type AskedOptions, type BrokerOptions, delaysOf, retentionOf } from './broker-options.ts';
import { threadExpander } from './expander.ts';
import { useFastCrc32WhenBusy } from './fast-crc32.ts';
import {
  logPeerEvent,
  logRegistrationEvent,
  logReplicaEvent,
  logRoles,
  logSnapshotFileEvent,
} from './logging/broker-logging.ts';
import { diagnosticFiles } from './logging/diagnostics.ts';
import { logSubscriptionEvent } from './logging/subscription-logging.ts';
import { logTransactionParked } from './logging/transaction-logging.ts';
import { startAdmin } from './node-admin.ts';
import { pauseOptimizer } from './optimizer-pause.ts';
import { checkAdvertised, storeHostOf } from './ports/advertised.ts';
import { openHttpPort } from './ports/http-port.ts';
import { openEndpoints, openFront } from './ports/open-front.ts';
import { openGateway } from './ports/open-gateway.ts';
import { listenForPeers, peerServices } from './ports/peer-port.ts';
import { limitResidentMemory } from './resident-memory.ts';
import { exposureOf, logExposure, openNodeAccess } from './security/node-access.ts';
import { keepRequirement, openSecurity } from './security/open-security.ts';
import { releaseStartUpGarbage } from './start-up-garbage.ts';
import { onDerivedEvent } from './storage/database-failures.ts';
import { type DiskCare, startDiskCare } from './storage/disk-care.ts';
import { requireNoDivergence } from './storage/divergence-note.ts';
import { type Integrity, startIntegrity } from './storage/integrity.ts';
import { repairFirst } from './storage/repair-stage.ts';
import { takeLeave } from './take-leave.ts';
import { tuneV8 } from './v8-tuning.ts';

const MS_PER_SECOND = 1_000;

/** Resolves when all listeners are open; the process then lives until it is told to stop. */
export async function runBroker(asked: AskedOptions, notes: readonly string[] = []): Promise<void> {
  exitOnUncaught();
  const logger = createLogger(asked.logLevel, { process: 'broker', node: asked.nodeId });
  const clock = new NodeClock();
  const addresses = asked.advertised;
  for (const note of notes) logger.warn({ event: 'config.note', note }, 'The configuration');
  tuneProcess(clock, logger);

  const starting = new AbortController();
  let stop = async (): Promise<void> => starting.abort();
  onStopSignal(asked.supervised, (why) => {
    logger.info({ event: 'process.stopping', why }, 'Stopping');
    stop().then(() => process.exit(0), exitWith);
  });
  // Before anybody is spoken to.
  const { directory } = asked;
  const tls = openNodeTls({
    ...{ tls: asked.tls, directory, clock, logger },
    addresses: [addresses.grpc, addresses.raft],
  });
  const { door } = tls;
  const security = openSecurity(asked, { tls, clock });
  const access = openNodeAccess(asked, { clock, logger, security });
  const options = await settleFounding(asked, {
    ...{ disk: new NodeDisk(), clock, logger, signal: starting.signal },
    ...{ connect: createAdminCallClient, mintUuid: randomUUID, security: security.report() },
  });
  await keepRequirement(security, directory, logger);
  const care = startDiskCare(options, clock, logger);
  await requireNoDivergence(new NodeDisk(), options.directory);
  const log = await openLog(options, care, clock).catch((error: unknown) => {
    if (!(error instanceof LogNeedsRepair)) throw error;
    return repairFirst(error.repairer, {
      ...{ options, clock, door, logger, signal: starting.signal },
      access: access.gate(null),
    });
  });
  tls.keep();
  logger.info({ event: 'log.opened', ...recoveredFields(log) }, 'Opened the commit log');
  const optimizerPause = pauseOptimizer(log.recovered.entries);
  // Before the clock ticks: it blocks for a moment.
  const fsyncP99Ms = probeSyncMs(options.directory);
  const transport = openTransport(options, log, addresses, clock, logger);
  const onFatal = (error: Error): void => endWith(error, logger, () => stop());
  const replica = await startReplicaOf(options, log, transport, onFatal, clock, logger, care);
  optimizerPause?.endWhenBusy(replica, clock);
  logRoles(logger, replica);
  security.follow(replica);
  logExposure(logger, exposureOf(options, security));
  const gate = access.gate(replica.state);
  const above = { transport, addresses, clock, logger, care, tls, security, access: gate };
  const stack = await startServing(options, replica, above);

  stop = () => {
    starting.abort();
    gate.pacer.close();
    return stack.stop().then(() => access.close());
  };
  const { nodeId, grpc, raft, http, advertised } = options;
  const listening = { grpc, raft, http, remoting: stack.remotingAddress };
  const ready = { event: 'ready', nodeId, pid: process.pid, ...listening, advertised, fsyncP99Ms };
  new LineOutput(STDOUT).write(`${JSON.stringify(ready)}\n`);
  saveCodeCacheSoon(() => {
    tuneV8(replica);
    releaseStartUpGarbage();
  });
  await checkAdvertised(options, log.identity.storeUuid, logger, starting.signal);
}

function tuneProcess(clock: NodeClock, logger: Logger): void {
  useFastCrc32WhenBusy((why) =>
    logger.info({ event: 'process.slow_crc32', why }, 'Keeps the slower CRC-32 of zlib'),
  );
  limitResidentMemory({
    clock,
    residentBytes: process.memoryUsage.rss,
    load: loadMemoryRelease,
    onUnavailable: (why) =>
      logger.info({ event: 'process.memory_kept', why }, 'Leaves unused pages to the kernel'),
  });
}

interface Serving {
  /** null: RocketMQ 4 clients are not served. */
  readonly remotingAddress: string | null;
  /** New requests are refused, polls end, what is in progress is answered; then all is closed. */
  stop(): Promise<void>;
}

interface ServingTools {
  readonly transport: GrpcPeerTransport;
  readonly addresses: NodeAddresses;
  readonly clock: NodeClock;
  readonly logger: Logger;
  readonly care: DiskCare;
  readonly tls: NodeTls;
  readonly security: NodeSecurity;
  readonly access: AccessGate;
}

/** Everything above the replica: services, the gateway, and the three listeners. */
async function startServing(
  options: BrokerOptions,
  replica: RunningReplica,
  { transport: peerLinks, addresses, clock, logger, care, tls, security, access }: ServingTools,
): Promise<Serving> {
  const doors = { clock, logger, door: tls.door, access, security };
  const guard = await care.watchRoom(options);
  const diskRoom = () => guard.room;
  const integrity = startIntegrity({
    ...{ options, replica, clock, logger, disk: new NodeDisk() },
    reserveBytes: () => guard.room.reserveBytes,
  });
  let registration: RunningRegistration | null = null;
  const nameConflict = () => registration?.nameConflict();
  const report = reporterOf(options, { integrity, tls, security, nameConflict });
  const forwards = createGrpcForwardTransport();
  // The peer port opens before the HTTP port.
  let metrics = async (): Promise<string> => '';
  const { front, nodes } = openFront(options, new GroupNodes(replica, forwards), doors);
  const broker = createBroker({
    askFront: front.answer,
    keys: access.keys,
    ...{ replica, clock, diskRoom, integrity: report, transport: forwards },
    ...{ expander: threadExpander(logger), liveNodes: () => gateway.local.liveNodes() },
    diagnostics: async () => diagnosticFiles(options.settings, await metrics()),
    ...{ ...brokerSettings(options, await storeHostOf(options)), ...brokerLogging(logger) },
    retentionBounds: () => replica.logExtent(guard.room.level !== 'ok'),
  });
  const { bodies, counters, quotas } = broker;
  const { gateway, ...ways } = await openGateway(options, {
    ...{ replica, clock, broker, transport: forwards, ownAddresses: addresses, access, peerLinks },
  });
  // Peers may ask before clients can come.
  let departure = (): Departure => ({ state: 'serving', userCount: 0 });
  const admin = startAdmin(options, {
    ...{ replica, clock, diskRoom, integrity, broker, logger, security, nameConflict },
    departure: () => departure(),
  });
  const services = peerServices(replica, integrity.verify, clock, logger);
  const parts = { ...doors, addresses, admin, broker, front, gateway, replica };
  const raftServer = await listenForPeers(options.raft, peerLinks, gateway, services, parts);
  const { messaging, remoting } = await openEndpoints(options, parts);
  departure = () => messaging.departure();
  let isStopping = false;
  broker.lags.record();
  const http = await openHttpPort(options, {
    ...{ ...ways, admin, addresses, bodies, replica, ...doors },
    sources: { counters, quotas, lags: broker.lags, messaging, diskRoom, integrity: report },
    isDraining: () => isStopping,
  });
  metrics = http.metrics;
  registration = registerAt(options, remoting !== null, { replica, addresses, ...doors });
  return {
    remotingAddress: remoting?.address ?? null,
    stop: async () => {
      isStopping = true;
      await registration.close();
      await takeLeave({ admin, gateway, messaging, clock, graceMs: graceMsOf(options) });
      await Promise.all([messaging.close(), remoting?.close()]);
      for (const each of [gateway, admin, nodes]) each.close();
      await broker.close();
      forwards.close();
      raftServer.forceShutdown();
      care.stopWaiting();
      await integrity.stop();
      await replica.close();
      await http.close();
      await care.close();
      tls.close();
    },
  };
}

interface ReportSources extends Pick<ServingTools, 'security' | 'tls'> {
  readonly integrity: Pick<Integrity, 'report'>;
  readonly nameConflict: RunningRegistration['nameConflict'];
}

/** What only the process knows of this node. */
function reporterOf(options: BrokerOptions, sources: ReportSources) {
  const { integrity, nameConflict, security, tls } = sources;
  return () => ({
    ...{ ...integrity.report(), certificate: tls.certificate(), nameConflict: nameConflict() },
    ...{ exposure: exposureOf(options, security), security: security.report() },
  });
}

interface RegistrationTools
  extends Pick<ServingTools, 'access' | 'addresses' | 'clock' | 'logger' | 'security'> {
  readonly replica: RunningReplica;
}

function registerAt(
  { autoCreateTopics: createsTopics, nameServers, remoting }: BrokerOptions,
  isClassicServed: boolean,
  { access, addresses, clock, logger, replica, security }: RegistrationTools,
) {
  const isServed = isClassicServed && remoting !== null;
  const registration = startRegistration({
    ...{ addresses, clock, replica },
    nameServers: security.refusal === null ? nameServers : [],
    connect: (address) => new NameServerClient(address, access.registrationKey),
    onEvent: (event) => logRegistrationEvent(logger, event),
    classic: isServed ? { address: remoting.advertised, createsTopics } : null,
  });
  security.onChange(() => {
    if (security.refusal !== null) void registration.close();
  });
  return registration;
}

function graceMsOf({ stopGraceSeconds }: BrokerOptions): number {
  return stopGraceSeconds * MS_PER_SECOND;
}

function brokerLogging(logger: Logger) {
  return {
    onSubscriptionEvent: (event) => logSubscriptionEvent(logger, event),
    onTransactionParked: (parked) => logTransactionParked(logger, parked),
  } satisfies Partial<Parameters<typeof createBroker>[0]>;
}

function brokerSettings(options: BrokerOptions, storeHost: string) {
  const { autoCreateTopics, bodySizeBytesMax, transactions } = options;
  const [retention, delays] = [retentionOf(options), delaysOf(options)];
  return { autoCreateTopics, bodySizeBytesMax, storeHost, retention, delays, transactions };
}

async function openLog(
  options: BrokerOptions,
  care: DiskCare,
  clock: NodeClock,
): Promise<CommitLog> {
  await refuseUnfinishedRecovery(care.logDisk, options.directory);
  const { clusterId, groupId, nodeId, segmentSizeBytes } = options;
  return openCommitLog(care.logDisk, {
    directory: options.directory,
    identity: { clusterId, groupId, nodeId, segmentSizeBytes },
    mintUuid: () => options.storeUuid ?? randomUUID(),
    mintBootId: () => randomBytes(BOOT_ID_SIZE_BYTES).toString('hex'),
    clock,
    mayAskPeers: options.members.some((member) => member.nodeId !== nodeId),
    onFatal: exitWith,
  });
}

function recoveredFields(log: CommitLog): object {
  const { entries, hardState, provenCommitIndex, bootCount, tornBytes } = log.recovered;
  const { storeUuid } = log.identity;
  const { term } = hardState;
  return { storeUuid, bootCount, term, entryCount: entries.length, provenCommitIndex, tornBytes };
}

function openTransport(
  options: BrokerOptions,
  log: CommitLog,
  addresses: NodeAddresses,
  clock: NodeClock,
  logger: Logger,
): GrpcPeerTransport {
  return createGrpcPeerTransport({
    log,
    members: options.members,
    addresses,
    clock,
    random: systemRandom,
    onEvent: (event) => logPeerEvent(logger, event),
    onFatal: exitWith,
  });
}

async function startReplicaOf(
  options: BrokerOptions,
  log: CommitLog,
  transport: GrpcPeerTransport,
  onFatal: (error: Error) => void,
  clock: NodeClock,
  logger: Logger,
  care: DiskCare,
): Promise<RunningReplica> {
  const { clusterId, groupId, nodeId, directory } = options;
  const disk = care.stateDisk;
  const { base, entries } = log.recovered;
  const stateOptions: OpenDerivedStateOptions = {
    ...{ directory, disk, clock },
    durableIndexMax: entries.at(-1)?.index ?? base.desc?.last.index ?? LogIndex(0),
    onEvent: (event) => onDerivedEvent(logger, event),
    roomWait: care.roomWait,
  };
  const state = await openDerivedState(stateOptions);
  const files = await SnapshotFiles.open({
    ...{ disk, replicaDirectory: directory },
    onEvent: (event) => logSnapshotFileEvent(logger, event),
  });
  const home = derivedHome(stateOptions);
  return startReplica({
    identity: { clusterId, groupId, nodeId },
    members: options.members,
    addresses: options.advertised,
    log,
    state,
    transport,
    snapshots: {
      ...{ files, home, port: createSnapshotClient() },
      isRoomScarce: () => care.isRoomScarce,
      limits: { memberGraceMs: options.memberGraceSeconds * MS_PER_SECOND },
    },
    clock,
    random: systemRandom,
    version: VERSION,
    onFatal,
    onEvent: (event) => logReplicaEvent(logger, event),
  });
}

const systemRandom = { nextU32: (): number => randomInt(2 ** 32) };
