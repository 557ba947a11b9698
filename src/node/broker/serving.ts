/** Wires everything above the replica, opens the listeners, and stops them from the top down. */

import { FatalError } from '../../base/errors.ts';
import { linkFront, wholeCopyOf } from '../../broker/cluster/front-link.ts';
import { type RunningRegistration, startRegistration } from '../../broker/cluster/registration.ts';
import { NO_BROKER_GROUPS } from '../../broker/common/broker-groups.ts';
import { createGrpcForwardTransport } from '../../broker/common/forward-transport.ts';
import type { Meters } from '../../broker/common/quota-meters.ts';
import type { AccessGate } from '../../broker/front/access/access-gate.ts';
import type { NodeSecurity } from '../../broker/front/access/node-security.ts';
import type { StateCopy } from '../../broker/front/state-copy.ts';
import { type Broker, createBroker } from '../../broker/group/broker.ts';
import type { SurvivorPort } from '../../broker/group/fail-over/survivor.ts';
import { GroupNodes } from '../../broker/group/leader/group-nodes.ts';
import { NameServerClient } from '../../client/name-server-client.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import type { NodeClock } from '../../io/node/node-clock.ts';
import type { Departure } from '../../protocol/admin/admin-report.ts';
import type { GrpcPeerTransport } from '../../replica/peers/grpc-peer-transport.ts';
import type { RunningReplica } from '../../replica/replica-options.ts';
import { awaitsCatalogue } from '../../store/state/features/catalogue/tables.ts';
import { rosterOf } from '../../store/state/features/placement/histories.ts';
import type { HttpEndpoint } from '../monitoring/endpoint.ts';
import { exitWith } from '../process/exit.ts';
import type { Logger } from '../process/logger.ts';
import type { NodeTls } from '../process/node-tls.ts';
import { type BrokerOptions, delaysOf, retentionOf } from './broker-options.ts';
import { threadExpander } from './expander.ts';
import { handOver } from './hand-over.ts';
import { logRegistrationEvent } from './logging/broker-logging.ts';
import { diagnosticFiles } from './logging/diagnostics.ts';
import {
  logCapacityRefusal,
  logSubscriptionEvent,
  logTransactionParked,
} from './logging/leader-logging.ts';
import { startAdmin } from './node-admin.ts';
import { storeHostOf } from './ports/advertised.ts';
import { refusingFormerCallers } from './ports/former-callers.ts';
import { serveHttpPort } from './ports/http-port.ts';
import { openEndpoints, openFront } from './ports/open-front.ts';
import { openGateway } from './ports/open-gateway.ts';
import { listenForPeers, peerServices } from './ports/peer-port.ts';
import { exposureOf } from './security/node-access.ts';
import type { StartStage } from './start-stage.ts';
import type { DiskCare } from './storage/disk-care.ts';
import { startIntegrity } from './storage/integrity.ts';
import { exitSuperseded } from './storage/superseded-note.ts';

const MS_PER_SECOND = 1_000;

interface Serving {
  /** null: the classic protocol is off. */
  readonly remotingAddress: string | null;
  /** Refuses new requests, ends polls, answers the requests in progress, and closes everything. */
  stop(): Promise<void>;
}

interface ServingTools {
  readonly replica: RunningReplica;
  readonly transport: GrpcPeerTransport;
  readonly clock: NodeClock;
  readonly logger: Logger;
  readonly care: DiskCare;
  readonly tls: NodeTls;
  readonly security: NodeSecurity;
  readonly access: AccessGate;
  /** Empty until serving starts. */
  readonly copy: StateCopy;
  readonly stage: StartStage;
  readonly http: HttpEndpoint;
}

/** Parts that start after their users. Each member holds a placeholder until then. */
interface LateParts {
  registration: RunningRegistration | null;
  metrics: () => Promise<string>;
  departure: () => Departure;
}

export async function startServing(options: BrokerOptions, tools: ServingTools): Promise<Serving> {
  const { replica, transport, clock, logger, care, tls, security, access, copy } = tools;
  const late: LateParts = {
    registration: null,
    metrics: async () => '',
    departure: () => ({ state: 'serving', userCount: 0 }),
  };
  const services = await startServices(options, tools, late);
  const { admin, broker, front, fronts, gateway, integrity, diskRoom, report } = services;
  const link = linkFront(replica.state, gateway, (update) => {
    copy.take(update);
    fronts.update(update);
  });
  const linked = { ...link, local: copy };
  const { bodies } = broker;
  const doors = { clock, logger, door: tls.door, access, security };

  const peers = peerServices(replica, integrity.verify, clock, logger);
  const parts = { ...doors, addresses: options.advertised, admin, broker, front, gateway, replica };
  const answerer = refusingFormerCallers(gateway, replica);
  await tools.stage.end();
  const raftServer = await listenForPeers(options.raft, transport, answerer, peers, parts);
  const wholeCopy = () => wholeCopyOf(replica.state, gateway);
  const endpointParts = { ...parts, fronts, tls, wholeCopy, gateway: linked };
  const { messaging, remoting } = await openEndpoints(options, endpointParts);
  late.departure = () => messaging.departure();
  let isStopping = false;
  broker.history.record();
  const http = serveHttpPort(tools.http, options, {
    ...services.clusterAccess,
    gateway,
    clock,
    security,
    admin,
    addresses: options.advertised,
    bodies,
    replica,
    sources: { ...metricSourcesOf(broker, front), messaging, diskRoom, integrity: report },
    isDraining: () => isStopping,
  });
  late.metrics = http.metrics;
  const registration = registerAt(options, remoting !== null, tools);
  late.registration = registration;
  return {
    remotingAddress: remoting?.address ?? null,
    stop: async () => {
      isStopping = true;
      await registration.close();
      const graceMs = options.stopGraceSeconds * MS_PER_SECOND;
      await handOver({ admin, gateway: linked, messaging, clock, graceMs });
      await Promise.all([messaging.close(), remoting?.close()]);
      await services.close();
      raftServer.forceShutdown();
      care.stopWaiting();
      await integrity.stop();
      tools.stage.tasks.close();
      await replica.close();
      await http.close();
      await care.close();
      tls.close();
    },
  };
}

/** What the listeners call: the services of this broker group, the gateway to all groups, and administration. */
async function startServices(options: BrokerOptions, tools: ServingTools, late: LateParts) {
  const { replica, clock, logger, care, tls, security, access } = tools;
  const guard = await care.watchRoom(options);
  const diskRoom = () => guard.room;
  const [disk, reserveBytes] = [new NodeDisk(), () => guard.room.reserveBytes];
  const integrity = startIntegrity({ options, replica, clock, logger, disk, reserveBytes });
  const nameConflict = () => late.registration?.nameConflict();
  const report = () => ({
    ...integrity.report(),
    certificate: tls.certificate(),
    nameConflict: nameConflict(),
    exposure: exposureOf(options, security),
    security: security.report(),
    location: options.location,
    tasks: tools.stage.tasks.reports(),
  });
  const forwards = createGrpcForwardTransport();
  const nodes = new GroupNodes(replica, forwards);
  const { askFront, ...fronts } = openFront(options, nodes, tools);
  let brokerGroups = NO_BROKER_GROUPS;
  const broker = createBroker({
    ...brokerSettings(options, await storeHostOf(options)),
    ...brokerLogging(logger),
    replica,
    clock,
    diskRoom,
    integrity: report,
    transport: forwards,
    askFront,
    brokerGroups: () => brokerGroups,
    joinsCatalogue: true,
    survivor: survivorPortOf(replica, logger),
    keys: access.keys,
    expander: threadExpander(logger),
    liveNodes: () => gateway.local.liveNodes(),
    diagnostics: async () => diagnosticFiles(options.settings, await late.metrics()),
    retentionBounds: () => replica.logExtent(guard.room.level !== 'ok'),
  });
  const { gateway, ...clusterAccess } = await openGateway(options, {
    replica,
    clock,
    broker,
    transport: forwards,
    ownAddresses: options.advertised,
    access,
    peerLinks: tools.transport,
    onSuperseded: (why) => exitSuperseded(why, options.directory),
  });
  brokerGroups = clusterAccess.cluster;
  const admin = startAdmin(options, {
    replica,
    clock,
    diskRoom,
    integrity,
    broker,
    brokerGroups,
    logger,
    security,
    nameConflict,
    isServed: () => late.registration?.isServed() === true,
    departure: () => late.departure(),
  });
  const close = async (): Promise<void> => {
    for (const each of [gateway, admin, nodes]) each.close();
    await broker.close();
    forwards.close();
  };
  return { admin, broker, ...fronts, gateway, clusterAccess, integrity, diskRoom, report, close };
}

function metricSourcesOf(broker: Broker, front: { readonly meters: Meters }) {
  const { capacity, counters, lags, outlook } = broker;
  const meters = { all: () => [...broker.meters.all(), ...front.meters.all()] };
  return { capacity, counters, lags, outlook, meters, standbys: () => broker.standbyReport() };
}

function registerAt(
  options: BrokerOptions,
  isClassicServed: boolean,
  { access, clock, logger, replica, security }: ServingTools,
) {
  const { advertised: addresses, autoCreateTopics: createsTopics } = options;
  const { directory, nameServers, remoting } = options;
  const isServed = isClassicServed && remoting !== null;
  const registration = startRegistration({
    addresses,
    clock,
    replica,
    nameServers: security.refusal === null ? nameServers : [],
    connect: (address) => new NameServerClient(address, access.registrationKey),
    onEvent: (event) => logRegistrationEvent(logger, event),
    awaitsCatalogue: () => awaitsCatalogue(replica.state.tables),
    roster: () => rosterOf(replica.state.tables, replica.status().clusterId),
    onSuperseded: (why) => exitSuperseded(why, directory),
    onReplaced: (why) => exitWith(new FatalError('refusedByGroup', why)),
    classic: isServed
      ? { address: remoting.advertised, createsTopics, zone: options.location.zone }
      : null,
  });
  security.onChange(() => {
    if (security.refusal !== null) void registration.close();
  });
  return registration;
}

function survivorPortOf(replica: RunningReplica, logger: Logger): SurvivorPort {
  return {
    fence: (incarnation) => replica.fence(incarnation),
    force: (force) => replica.force(force),
    onFenced: ({ actor, incarnation, loss, to }, { last }) =>
      logger.warn(
        { event: 'site.fenced', actor, to, incarnation, last, loss: loss.sentence },
        'An operator fails the group over: this node takes nothing from the old site any more',
      ),
  };
}

function brokerLogging(logger: Logger) {
  return {
    onSubscriptionEvent: (event) => logSubscriptionEvent(logger, event),
    onCapacityRefusal: (refusal) => logCapacityRefusal(logger, refusal),
    onTransactionParked: (parked) => logTransactionParked(logger, parked),
  } satisfies Partial<Parameters<typeof createBroker>[0]>;
}

function brokerSettings(options: BrokerOptions, storeHost: string) {
  const { autoCreateTopics, bodySizeBytesMax, capacities, followerReads, transactions } = options;
  const [retention, delays] = [retentionOf(options), delaysOf(options)];
  return {
    autoCreateTopics,
    bodySizeBytesMax,
    capacities,
    storeHost,
    retention,
    keepsUnconsumed: options.settings['keep-unconsumed'],
    delays,
    transactions,
    followerReads,
    spreadsLeaders: options.settings['leader-spreading'] === 'on',
  };
}
