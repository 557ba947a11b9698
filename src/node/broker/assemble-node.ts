/**
 * Wires a node above its replica: the services of its broker group, the gateway to all groups, the front, administration
 * and registration. The process (serving.ts) and the simulation (test/law/world) both call it, so it opens no socket or
 * file and reads no time but its clock's.
 */

import { clusterNameOf } from '../../base/cluster-name.ts';
import { linkFront } from '../../broker/cluster/front-link.ts';
import { type RunningRegistration, startRegistration } from '../../broker/cluster/registration.ts';
import { NO_BROKER_GROUPS } from '../../broker/common/broker-groups.ts';
import { SendAdmission } from '../../broker/front/admission/send-admission.ts';
import { Front } from '../../broker/front/front.ts';
import { QuotaGate } from '../../broker/front/quota-gate.ts';
import { strandedOf } from '../../broker/group/admin/view/stranded.ts';
import type { Broker, BrokerOptions as GroupOptions } from '../../broker/group/broker.ts';
import { GroupNodes } from '../../broker/group/core/leader/group-nodes.ts';
import { discoverWithSecret } from '../../io/node/oidc/discover-provider.ts';
import { awaitsCatalogue } from '../../store/state/features/catalogue/tables.ts';
import { rosterOf } from '../../store/state/features/placement/histories.ts';
import { revokedFingerprints } from '../../store/state/features/settings/certificates.ts';
import { VERSION } from '../process/version.ts';
import { abstentionOf } from './abstention.ts';
import { logRegistrationEvent } from './logging/broker-logging.ts';
import {
  logCapacityRefusal,
  logSubscriptionEvent,
  logTransactionParked,
} from './logging/leader-logging.ts';
import { logOverruledSettings } from './logging/overruled-settings.ts';
import { type NodeNameServers, nameServersOf } from './name-servers.ts';
import { startAdmin } from './node-admin.ts';
import type { NodePorts } from './node-ports.ts';
import { openGateway } from './ports/open-gateway.ts';
import { refusingFormerCallers } from './ports/superseded-callers.ts';
import { exposureOf } from './security/node-access.ts';

export type AssembledNode = ReturnType<typeof assembleNode>;

/** The caller awaits `started`, opens its listeners, and then calls `register`. */
export function assembleNode(ports: NodePorts) {
  const { options, replica, clock, security, access, copy, network } = ports;
  let registration: RunningRegistration | null = null;
  const nameConflict = () => registration?.nameConflict();
  const report = () => ({
    ...ports.machine.integrity.report(),
    nameConflict: nameConflict(),
    strandedCount: strandedOf(replica).length,
    abstention: abstentionOf(replica.status(), options.directory),
    exposure: exposureOf(options, security),
    security: security.report(),
    location: options.location,
  });
  const nodes = new GroupNodes(replica, network.forwards);
  const discoverProvider = discoverWithSecret(options.access.clientSecretPath);
  const front = new Front({ access, copy, nodes, clock, discoverProvider });
  let brokerGroups = NO_BROKER_GROUPS;
  const broker: Broker = ports.createBroker({
    ...groupSettings(ports),
    ...groupPorts(ports),
    integrity: report,
    askFront: front.answer,
    brokerGroups: () => brokerGroups,
    liveNodes: () => gateway.local.liveNodes(),
  });
  logOverruledSettings(ports.logger, broker.settings, replica.state);
  access.follow(broker.freshness);
  const nameServers = nameServersOf(ports, broker);
  const { gateway, client, cluster, started } = openGateway(ports, broker, nameServers);
  brokerGroups = cluster;
  const isServed = () => registration?.isServed() === true;
  const registeredAt = () => {
    const unreached = registration?.unreached() ?? nameServers.addresses();
    return nameServers
      .places()
      .map((at) => ({ ...at, isReached: !unreached.includes(at.address) }));
  };
  const admin = startAdmin(ports, {
    broker,
    brokerGroups,
    directory: client.directory,
    nameConflict,
    isServed,
    registeredAt,
  });
  const linked = { ...linkFront(replica.state, gateway, copy.take), local: copy };
  replica.onRoleChange(linked.onLeaderChange);
  return {
    started,
    admin,
    broker,
    client,
    cluster,
    front,
    gateway,
    report,
    /** The gateway as the endpoints see it. */
    linked,
    /** Answers the calls of other nodes and of the command line. */
    peerGateway: refusingFormerCallers(gateway, replica),
    endpoints: endpointOptions(ports, broker, front),
    register: (isClassicServed: boolean): RunningRegistration => {
      registration = register(ports, broker, nameServers, isClassicServed);
      return registration;
    },
    /** Call it after the endpoints have closed, and before the replica closes. */
    close: async (): Promise<void> => {
      for (const each of [gateway, admin, nodes]) each.close();
      await broker.close();
      network.forwards.close();
    },
  };
}

function groupSettings({ options, replica }: NodePorts) {
  const isListed = options.members.some(({ nodeId }) => nodeId === options.nodeId);
  return {
    ownSettings: options.ownSettings,
    // A directory that has seen a term may come from an earlier version, or from a restore.
    isFounder: isListed && replica.log.recovered.hardState.term === 0,
    joinsCatalogue: true,
    catalogueSilenceMsMax:
      options.settings['catalogue-silence-seconds'] * 1_000 || Number.POSITIVE_INFINITY,
    spreadsLeaders: options.settings['leader-spreading'] === 'on',
  } satisfies Partial<GroupOptions>;
}

function groupPorts({ access, clock, logger, machine, network, replica }: NodePorts) {
  const { diagnostics, diskRoom, expander } = machine;
  return {
    replica,
    clock,
    diskRoom,
    diagnostics,
    ...(expander !== undefined && { expander }),
    storeHost: network.storeHost,
    transport: network.forwards,
    keys: access.keys,
    retentionBounds: () => replica.logExtent(diskRoom().level !== 'ok'),
    survivor: {
      fence: (incarnation) => replica.fence(incarnation),
      force: (force) => replica.force(force),
      onFenced: ({ actor, incarnation, loss, to }, { last }) =>
        logger.warn(
          { event: 'site.fenced', actor, to, incarnation, last, loss: loss.sentence },
          'Site failover in progress: this node now rejects the old site',
        ),
    },
    onSubscriptionEvent: (event) => logSubscriptionEvent(logger, event),
    onCapacityRefusal: (refusal) => logCapacityRefusal(logger, refusal),
    onTransactionParked: (parked) => logTransactionParked(logger, parked),
  } satisfies Partial<GroupOptions>;
}

/** The options of the two endpoints for RocketMQ clients, except for their gateway and their listeners. */
function endpointOptions(ports: NodePorts, { bodies, counters }: Broker, front: Front) {
  const { options, access, clock, logger, network, replica } = ports;
  const { groupId, nodeId } = options;
  const clusterName = clusterNameOf(options.clusterId);
  const quotas = new QuotaGate(front.meters, clock);
  const admission = new SendAdmission(clock, {
    soon: (run) => void clock.setTimer(0, run),
    onRefusal: () => counters.rejected.busy++,
  });
  const shared = { ...front.sessions, access, admission, bodies, clock, logger, quotas };
  return {
    shared,
    grpc: {
      clusterName,
      groupId,
      nodeId,
      advertisedAddress: options.advertised.grpc,
      listenAddress: options.grpc,
    },
    classic: {
      clusterName,
      counters,
      brokerName: groupId,
      bootId: replica.status().bootId,
      storeHost: network.storeHost,
      version: VERSION,
    },
  };
}

function register(
  ports: NodePorts,
  { freshness }: Broker,
  nameServers: NodeNameServers,
  isClassicServed: boolean,
): RunningRegistration {
  const { options, access, clock, logger, network, replica, security } = ports;
  const { advertised: addresses, remoting } = options;
  const isServed = isClassicServed && remoting !== null;
  const registration = startRegistration({
    addresses,
    clock,
    replica,
    freshness,
    nameServers: security.refusal === null ? nameServers.addresses() : [],
    connect: (address) => network.connectNameServer(address, access.keys, 'register'),
    onEvent: (event) => logRegistrationEvent(logger, event),
    awaitsCatalogue: () => awaitsCatalogue(replica.state.tables),
    roster: () => rosterOf(replica.state.tables, replica.status().clusterId),
    revoked: () => revokedFingerprints(replica.state.tables),
    onSuperseded: ports.onSuperseded,
    onReplaced: ports.onReplaced,
    createsTopics: () => ports.copy.settings()['auto-create-topics'],
    classic: isServed ? { address: remoting.advertised, zone: options.location.zone } : null,
  });
  nameServers.onChange((all) => {
    if (security.refusal === null) registration.moveTo(all);
  });
  security.onChange(() => {
    if (security.refusal !== null) void registration.close();
  });
  return registration;
}
