/** Gives the node (assemble-node.ts) its sockets and files, opens the listeners, and stops them from the top down. */

import { randomBytes } from 'node:crypto';
import { FatalError } from '../../base/errors.ts';
import {
  connectOtherGroup,
  createGrpcForwardTransport,
} from '../../broker/common/forward-transport.ts';
import type { AccessGate } from '../../broker/front/access/access-gate.ts';
import type { NodeSecurity } from '../../broker/front/access/node-security.ts';
import type { StateCopy } from '../../broker/front/state-copy.ts';
import { createGrpcAdminTransport } from '../../broker/group/admin/admin-ports.ts';
import { createBroker } from '../../broker/group/broker.ts';
import { NameServerClient } from '../../client/name-server-client.ts';
import { NodeDisk } from '../../io/node/disk/node-disk.ts';
import type { NodeClock } from '../../io/node/node-clock.ts';
import { addressesOfHost } from '../../io/node/reach-probe.ts';
import type { Departure } from '../../protocol/admin/admin-report.ts';
import type { GrpcPeerTransport } from '../../replica/peers/grpc-peer-transport.ts';
import type { RunningReplica } from '../../replica/replica-options.ts';
import type { HttpEndpoint } from '../monitoring/endpoint.ts';
import { exitWith } from '../process/exit.ts';
import type { Logger } from '../process/logger.ts';
import type { NodeTls } from '../process/node-tls.ts';
import { type AssembledNode, assembleNode } from './assemble-node.ts';
import type { BrokerOptions } from './broker-options.ts';
import { threadExpander } from './expander.ts';
import { handOver } from './hand-over.ts';
import { diagnosticFiles } from './logging/diagnostics.ts';
import type { MachinePorts, NetworkPorts } from './node-ports.ts';
import { openEndpoints } from './open-endpoints.ts';
import { storeHostOf } from './ports/advertised.ts';
import { serveHttpPort } from './ports/http-port.ts';
import { listenForPeers, peerServices } from './ports/peer-port.ts';
import { machineSize, processFacts } from './process-facts.ts';
import { followRevocations } from './security/open-security.ts';
import type { StartStage } from './start-stage.ts';
import type { DiskCare } from './storage/disk-health.ts';
import { startIntegrity } from './storage/integrity.ts';
import { exitSuperseded } from './storage/superseded-note.ts';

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
  metrics: () => Promise<string>;
  departure: () => Departure;
}

export async function startServing(options: BrokerOptions, tools: ServingTools): Promise<Serving> {
  const { replica, transport, clock, logger, care, tls, security, access } = tools;
  const late: LateParts = {
    metrics: async () => '',
    departure: () => ({ state: 'serving', userCount: 0 }),
  };
  followRevocations(replica, tls);
  const { node, integrity, diskRoom } = await openNode(options, tools, late);
  const { admin, broker, client, cluster, gateway, linked } = node;

  const peers = peerServices(replica, integrity.verify, clock, logger);
  await tools.stage.end();
  const raftServer = await listenForPeers(options.raft, transport, node.peerGateway, peers, {
    acceptor: tls.acceptor,
    access,
    admin,
  });
  const { messaging, remoting } = await openEndpoints(options, node, tls.acceptor);
  late.departure = () => messaging.departure();
  let isStopping = false;
  broker.history.record();
  const http = serveHttpPort(tools.http, options, {
    client,
    cluster,
    gateway,
    clock,
    security,
    admin,
    addresses: options.advertised,
    bodies: broker.bodies,
    people: node.front.people,
    replica,
    sources: {
      ...metricSourcesOf(node),
      messaging,
      diskRoom,
    },
    isDraining: () => isStopping,
    isCaughtUp: () => broker.freshness.contact.isCaughtUp,
  });
  late.metrics = http.metrics;
  const registration = node.register(remoting !== null);
  return {
    remotingAddress: remoting?.address ?? null,
    stop: async () => {
      isStopping = true;
      await registration.close();
      await handOver({ admin, gateway: linked, messaging, remoting, clock, ...options.stopGrace });
      await Promise.all([messaging.close(), remoting?.close()]);
      await node.close();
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

async function openNode(options: BrokerOptions, tools: ServingTools, late: LateParts) {
  const { replica, clock, logger, care, tls, stage } = tools;
  const { diskRoom, derived } = await care.watchRoom(options);
  const disk = new NodeDisk();
  const integrity = startIntegrity({ options, replica, clock, logger, disk, derived });
  const size = machineSize();
  const machine: MachinePorts = {
    diskRoom,
    integrity: {
      scrubNow: integrity.scrubNow,
      report: () => ({
        ...integrity.report(),
        certificate: tls.certificate(),
        tasks: stage.tasks.reports(),
        machine: size,
      }),
    },
    facts: () => ({ ...processFacts(replica), departure: late.departure() }),
    randomBytes,
    diagnostics: async () => diagnosticFiles(options.settings, await late.metrics()),
    expander: threadExpander(logger),
  };
  const node = assembleNode({
    ...tools,
    options,
    machine,
    network: await networkOf(options, tools),
    createBroker,
    onSuperseded: (why) => exitSuperseded(why, options.directory),
    onReplaced: (why) => exitWith(new FatalError('refusedByGroup', why)),
    onOlderMember: (why) => exitWith(new FatalError('programTooOld', why)),
  });
  await node.started;
  return { node, integrity, diskRoom };
}

async function networkOf(
  options: BrokerOptions,
  { transport }: ServingTools,
): Promise<NetworkPorts> {
  return {
    storeHost: await storeHostOf(options),
    forwards: createGrpcForwardTransport(),
    admin: createGrpcAdminTransport(),
    connectBroker: connectOtherGroup,
    connectNameServer: (address, keys, use) => new NameServerClient(address, keys, use),
    peerAddresses: () => transport.peerAddresses(),
    resolve: addressesOfHost,
  };
}

function metricSourcesOf({ broker, front, report }: AssembledNode) {
  const { capacity, counters, lags, outlook } = broker;
  const meters = { all: () => [...broker.meters.all(), ...front.meters.all()] };
  const standbys = () => broker.standbyReport();
  return {
    capacity,
    counters,
    lags,
    outlook,
    meters,
    standbys,
    archive: broker.archive,
    integrity: report,
  };
}
