/**
 * Starts a broker from the bottom up: configuration, security, the HTTP port, log, replica, and then the services
 * (serving.ts). It prints one JSON line on standard output when all listeners are open, and logs JSON lines on
 * standard error.
 */

import { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { SECOND_MS } from '../../base/durations.ts';
import { FatalError } from '../../base/errors.ts';
import { StateCopy } from '../../broker/front/state-copy.ts';
import { createAdminCallClient } from '../../client/admin-client.ts';
import { BROKER_SETTINGS, brokerProblems } from '../../config/broker-settings.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import { probeSyncMs } from '../../io/node/disk/sync-probe.ts';
import { NodeClock } from '../../io/node/node-clock.ts';
import { LineOutput, STDOUT } from '../../io/node/process/line-output.ts';
import {
  createGrpcPeerTransport,
  type GrpcPeerTransport,
} from '../../replica/peers/grpc-peer-transport.ts';
import { createRepairClient } from '../../replica/repair/repair-client.ts';
import type { ReplicaOptions, RunningReplica } from '../../replica/replica-options.ts';
import { createSnapshotClient } from '../../replica/snapshot/snapshot-client.ts';
import { startReplica } from '../../replica/start-replica.ts';
import type { MustYield } from '../../replica/yielding.ts';
import type { CommitLog } from '../../store/log/commit-log.ts';
import { openCommitLog } from '../../store/log/open-commit-log.ts';
import { BOOT_ID_SIZE_BYTES } from '../../store/log/remembered-peer.ts';
import { LogNeedsRepair } from '../../store/log/repair/log-needs-repair.ts';
import { refuseUnfinishedRecovery } from '../../store/offline/disaster-recovery/recovery-report.ts';
import { derivedHome } from '../../store/state/derived-home.ts';
import {
  type DerivedEvent,
  type OpenDerivedStateOptions,
  openDerivedState,
} from '../../store/state/open-derived-state.ts';
import { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';
import type { TaskTracker } from '../monitoring/task-tracker.ts';
import { saveCodeCacheSoon } from '../process/code-cache.ts';
import { endWith, exitOnUncaught, exitWith, onStopSignal } from '../process/exit.ts';
import { KeyWatcher } from '../process/key-watcher.ts';
import { createLogger, type Logger } from '../process/logger.ts';
import { openNodeTls } from '../process/node-tls.ts';
import { settledOrEnd } from '../process/server-settings.ts';
import { VERSION } from '../process/version.ts';
import { bootstrap } from './bootstrap.ts';
import { type AskedOptions, type BrokerOptions, brokerOptionsOf } from './broker-options.ts';
import {
  logDerivedEvent,
  logPeerEvent,
  logReplicaEvent,
  logRoles,
  logSnapshotFileEvent,
} from './logging/broker-logging.ts';
import { joinMachine } from './machine/join-machine.ts';
import { checkAdvertised } from './ports/advertised.ts';
import { requireAccessChoice } from './security/access-choice.ts';
import { exposureOf, logExposure, openNodeAccess } from './security/node-access.ts';
import { keepRequirement, openSecurity } from './security/open-security.ts';
import { startServing } from './serving.ts';
import { StartStage } from './start-stage.ts';
import { CopyMark } from './storage/copy-mark.ts';
import { type DiskCare, startDiskCare } from './storage/disk-health.ts';
import { requireNoDivergence } from './storage/divergence-note.ts';
import { repairFirst } from './storage/repair-stage.ts';
import { openStrandedNote } from './storage/stranded-note.ts';
import { markIfSuperseded, requireNotSuperseded } from './storage/superseded-note.ts';

interface Tools {
  readonly clock: NodeClock;
  readonly logger: Logger;
  readonly care: DiskCare;
  readonly tasks: TaskTracker;
  readonly mustYield: MustYield;
}

/** Resolves when all listeners are open. The process then runs until a signal stops it. */
export async function runBroker(): Promise<void> {
  const { values, origins, notes } = settledOrEnd(BROKER_SETTINGS, (all) =>
    brokerProblems(all.values),
  );
  const asked = brokerOptionsOf(values, origins);
  exitOnUncaught();
  const logger = createLogger(asked.logLevel, { process: 'broker', node: asked.nodeId });
  for (const note of notes) logger.warn({ event: 'config.note', note }, 'The configuration');
  const starting = new AbortController();
  const { signal } = starting;
  // A stop during the start exits at once: every step of a start survives a crash.
  let stop = async (): Promise<void> => starting.abort();
  onStopSignal(asked.supervised, (why) => {
    logger.info({ event: 'process.stopping', why }, 'Stopping');
    stop().then(() => process.exit(0), exitWith);
  });

  await requireAccessChoice(new NodeDisk(), asked);
  await requireNotSuperseded(new NodeDisk(), asked.directory);
  const clock = new NodeClock();
  const { options, tls, security, access } = await enterGroup(asked, clock, logger, signal);
  const share = await joinMachine(options, clock, logger);
  const care = startDiskCare(options, share, clock, logger);
  await requireNoDivergence(new NodeDisk(), options.directory);
  const copy = new StateCopy();
  const gate = access.gate(copy);
  const { acceptor } = tls;
  const stage = new StartStage(options, { clock, logger, acceptor, access: gate, security });
  const endpoint = await stage.begin();
  const tools = { clock, logger, care, tasks: stage.tasks, mustYield: share.mustYield };
  const log = await openLog(options, tools).catch((error: unknown) => {
    if (!(error instanceof LogNeedsRepair)) throw error;
    return repairFirst(error.repairer, { ...tools, options, signal, access: gate, stage });
  });
  stage.tasks.note(null);
  tls.keep();
  logger.info({ event: 'log.opened', ...recoveredFields(log) }, 'Opened the commit log');
  await care.openDerivedDisk(options, log.identity);
  // The probe blocks, so it runs before Raft's timers start.
  const fsyncP99Ms = probeSyncMs(options.directory);
  const transport = openTransport(options, log, tools);
  const onFatal = (error: Error): void =>
    endWith(markIfSuperseded(error, options.directory), logger, () => stop());
  const { directory } = options;
  const trust = await CopyMark.open({ disk: new NodeDisk(), directory, clock, logger });
  const replica = await startReplicaOf(options, { log, transport, trust, onFatal }, tools);
  stage.tasks.follow(() => replica.tasks());
  logRoles(logger, replica);
  security.follow(replica);
  logExposure(logger, exposureOf(options, security));
  const serving = await startServing(options, {
    ...tools,
    replica,
    transport,
    tls,
    security,
    access: gate,
    copy,
    stage,
    http: endpoint,
  });

  stop = () => {
    starting.abort();
    gate.pacer.close();
    return Promise.all([trust.close(), serving.stop()]).then(() => access.close());
  };
  const { nodeId, grpc, raft, http, advertised } = options;
  const listening = { grpc, raft, http, remoting: serving.remotingAddress };
  const ready = { event: 'ready', nodeId, pid: process.pid, ...listening, advertised, fsyncP99Ms };
  new LineOutput(STDOUT).write(`${JSON.stringify(ready)}\n`);
  saveCodeCacheSoon();
  await checkAdvertised(options, log.identity.storeUuid, logger, signal);
}

/** TLS and signing come first, because a new node connects to its broker group to join it. */
async function enterGroup(
  asked: AskedOptions,
  clock: NodeClock,
  logger: Logger,
  signal: AbortSignal,
) {
  const { advertised, directory } = asked;
  const addresses = [advertised.raft, advertised.grpc];
  const hasPeers = asked.members.length !== 1;
  const tls = await openNodeTls({ tls: asked.tls, directory, clock, logger, addresses, hasPeers });
  const { keyPath } = asked.access;
  const keyFile = keyPath === null ? null : new KeyWatcher(keyPath, clock, logger);
  const security = openSecurity(asked, { tls, keyFile, clock });
  const access = openNodeAccess(asked, keyFile, { clock, logger, security });
  const options = await bootstrap(asked, {
    disk: new NodeDisk(),
    clock,
    logger,
    signal,
    connect: createAdminCallClient,
    mintUuid: randomUUID,
    security: security.report(),
  });
  await keepRequirement(security, directory, logger);
  return { options, tls, security, access };
}

async function openLog(
  options: BrokerOptions,
  { care, clock, logger, tasks }: Tools,
): Promise<CommitLog> {
  await refuseUnfinishedRecovery(care.logDisk, options.directory);
  const { clusterId, groupId, nodeId, segmentSizeBytes } = options;
  return openCommitLog(care.logDisk, {
    directory: options.directory,
    identity: { clusterId, groupId, nodeId, segmentSizeBytes },
    mintUuid: () => options.storeUuid ?? randomUUID(),
    mintBootId: () => randomBytes(BOOT_ID_SIZE_BYTES).toString('hex'),
    clock,
    onIndexDamage: (path) =>
      logger.warn(
        { event: 'log.index_damaged', path },
        'An index file is damaged: reads are slower until the next start rebuilds it',
      ),
    mayAskPeers: options.members.some((member) => member.nodeId !== nodeId),
    onScanProgress: (done, total) => tasks.note({ kind: 'log-scan', unit: 'bytes', done, total }),
    onFatal: exitWith,
  });
}

function recoveredFields(log: CommitLog): object {
  const { base, hardState, provenCommitIndex, bootCount, tornBytes } = log.recovered;
  const { storeUuid } = log.identity;
  const { term } = hardState;
  const entryCount = log.lastIndex - (base.desc?.last.index ?? 0);
  return { storeUuid, bootCount, term, entryCount, provenCommitIndex, tornBytes };
}

function openTransport(
  options: BrokerOptions,
  log: CommitLog,
  { clock, logger }: Tools,
): GrpcPeerTransport {
  return createGrpcPeerTransport({
    log,
    members: options.members,
    addresses: options.advertised,
    clock,
    random: systemRandom,
    onEvent: (event) => logPeerEvent(logger, event),
    onFatal: exitWith,
  });
}

async function startReplicaOf(
  options: BrokerOptions,
  parts: Pick<ReplicaOptions, 'log' | 'transport' | 'trust' | 'onFatal'>,
  { clock, logger, care, tasks, mustYield }: Tools,
): Promise<RunningReplica> {
  const { clusterId, groupId, nodeId, directory } = options;
  const disk = care.stateDisk;
  const stateOptions: OpenDerivedStateOptions = {
    directory: care.derivedDirectory,
    disk,
    clock,
    durableIndexMax: parts.log.lastIndex,
    onEvent: (event) => onDerivedEvent(logger, event),
    roomWait: care.roomWait,
  };
  const state = await openDerivedState({ ...stateOptions, onProgress: tasks.note });
  const files = await SnapshotFiles.open({
    disk,
    replicaDirectory: directory,
    onEvent: (event) => logSnapshotFileEvent(logger, event),
  });
  const home = derivedHome(stateOptions);
  return startReplica({
    identity: { clusterId, groupId, nodeId },
    members: options.members,
    addresses: options.advertised,
    ...parts,
    strandingNote: await openStrandedNote(new NodeDisk(), directory, logger),
    state,
    snapshots: {
      files,
      home,
      port: createSnapshotClient(),
      isRoomScarce: () => care.isRoomScarce,
      limits: { memberGraceMs: options.memberGraceSeconds * SECOND_MS },
    },
    clock,
    random: systemRandom,
    repairClient: createRepairClient(),
    mustYield,
    version: VERSION,
    onEvent: (event) => logReplicaEvent(logger, event),
    onStartProgress: tasks.note,
  });
}

const systemRandom = { nextU32: (): number => randomInt(2 ** 32) };

/** A broker exits at once when its database is damaged or cannot commit, so that it does not stay ready. */
function onDerivedEvent(logger: Logger, event: DerivedEvent): void {
  logDerivedEvent(logger, event);
  if (event.kind === 'databaseDamaged') exitWith(condemned(event.error, event.markPath));
  if (event.kind !== 'commitFailed') return;
  const message = 'The database of derived state cannot be written';
  exitWith(new FatalError('diskFailed', message, { cause: event.error }));
}

/**
 * Writes the damage mark synchronously, so that no other exit comes first. If a power cut loses it, the damage is found
 * again.
 */
function condemned({ reason, message }: FatalError, markPath: string): FatalError {
  try {
    writeFileSync(markPath, message);
    return new FatalError(
      reason,
      `${message}. This node exits, and rebuilds it when it starts again`,
    );
  } catch (cause) {
    return new FatalError(
      reason,
      `${message}. Delete ${dirname(markPath)} and start this node again`,
      {
        cause,
      },
    );
  }
}
