/**
 * A node as production assembles it, with both endpoints and without sockets or files. The law puts it on an ideal log or on a
 * real replica, and test/stack/ on a real replica.
 */
import { pino } from 'pino';
import type { RunningRegistration } from '../../../src/broker/cluster/registration.ts';
import { NodeSecurity } from '../../../src/broker/front/access/node-security.ts';
import { openRemotingService } from '../../../src/broker/front/classic/endpoint.ts';
import { environmentOf, implementation } from '../../../src/broker/front/grpc/endpoint.ts';
import { OpenConnections } from '../../../src/broker/front/grpc/open-connections.ts';
import { StateCopy } from '../../../src/broker/front/state-copy.ts';
import { type AssembledNode, assembleNode } from '../../../src/node/broker/assemble-node.ts';
import type { MachinePorts, NetworkPorts, NodePorts } from '../../../src/node/broker/node-ports.ts';
import { gateOf } from '../../../src/node/broker/security/node-access.ts';
import type { Logger } from '../../../src/node/process/logger.ts';
import type { SecurityReport } from '../../../src/protocol/requests/security.ts';
import { KeyRing } from '../../../src/protocol/security/key-ring.ts';
import { clusterKeysOf } from '../../../src/protocol/security/signature.ts';
import type { Prng } from '../../prng.ts';
import type { Machine } from './machine.ts';
import { nodeAt, storeHostOf } from './names.ts';

/** Every node has the cluster key, so a run can switch access control on. */
const CLUSTER_KEYS = clusterKeysOf('the key of the simulated cluster, which is no secret');
const KEY_ALONE = { keyId: 'law', hasCertificate: false, isNodeCertificate: false, plainTo: [] };
/** With the key, it can follow whatever its group requires in a run. */
export const JOINER_SECURITY: SecurityReport = {
  ...KEY_ALONE,
  settings: { accessMode: 'off', tlsMode: 'off', tlsClientAuth: 'off' },
  required: null,
};
export const SILENT = pino({ level: 'silent' }, { write: () => {} });

export type EndpointGateway = AssembledNode['linked'];

export interface Surroundings
  extends Pick<NodePorts, 'clock' | 'createBroker' | 'options' | 'replica'> {
  readonly machine: Pick<Machine, 'room'>;
  readonly network: Omit<NetworkPorts, 'peerAddresses' | 'resolve' | 'storeHost'>;
  readonly random: Prng;
  readonly onBug: (error: unknown) => void;
  /** Plants a bug between the endpoints and the gateway. */
  readonly wrapGateway?: (gateway: EndpointGateway) => EndpointGateway;
}

export interface SimulatedNode {
  readonly parts: AssembledNode;
  readonly gateway: EndpointGateway;
  readonly classic: ReturnType<typeof openRemotingService>;
  readonly grpc: ReturnType<typeof implementation>;
  /** What the transport tells of connections and calls. */
  readonly port: Pick<ReturnType<typeof environmentOf>, 'connections' | 'held'>;
  readonly registration: RunningRegistration;
}

export function startNode(surroundings: Surroundings): SimulatedNode {
  const { onBug, options, wrapGateway } = surroundings;
  const parts = assembleNode(portsOf(surroundings));
  const { endpoints, linked, register, started } = parts;
  started.catch(onBug);
  const gateway = wrapGateway?.(linked) ?? linked;
  const shared = { ...endpoints.shared, gateway, acceptor: null };
  const listener = { listenAddress: storeHostOf(options.nodeId), secondPort: null };
  const classic = openRemotingService({ ...shared, ...endpoints.classic, ...listener });
  const ofGrpc = { ...shared, ...endpoints.grpc };
  const port = environmentOf(ofGrpc, options.advertised.grpc, new OpenConnections());
  return {
    parts,
    gateway,
    classic,
    port,
    grpc: implementation(port),
    registration: register(true),
  };
}

function portsOf(surroundings: Surroundings): NodePorts {
  const { clock, createBroker, network, onBug, options, replica } = surroundings;
  const { nodeId } = options;
  // Endpoints log an exception that they did not expect, and go on.
  const error = (fields: object) => 'err' in fields && onBug(fields.err);
  const logger: Logger = Object.create(SILENT, { error: { value: error } });
  const { mode: accessMode, adminFrom, isRequiring } = options.access;
  const settings = { accessMode, tlsMode: options.tls.mode, tlsClientAuth: options.tls.clientAuth };
  const security = new NodeSecurity({ own: () => ({ ...KEY_ALONE, settings }), isRequiring });
  security.follow(replica);
  const copy = new StateCopy();
  const gate = {
    adminFrom,
    clock,
    logger,
    security,
    keys: new KeyRing([CLUSTER_KEYS]),
    onEvent: () => {},
  };
  const onEnd = (why: string) => onBug(new Error(`${nodeId} is told to end: ${why}`));
  return {
    options,
    replica,
    clock,
    logger,
    security,
    copy,
    createBroker,
    access: gateOf(copy, gate),
    machine: machineOf(surroundings),
    network: {
      ...network,
      storeHost: storeHostOf(nodeId),
      peerAddresses: () => [],
      resolve: async (host) => [storeHostOf(nodeAt(host)).split(':')[0]!],
    },
    onSuperseded: onEnd,
    onReplaced: onEnd,
    onOlderMember: onEnd,
  };
}

function machineOf({ clock, machine, random }: Surroundings): MachinePorts {
  const startMs = clock.monotonicMs();
  const checkpoints = { lastIndex: null, agreedIndex: null, divergence: null };
  return {
    diskRoom: () => machine.room,
    integrity: { report: () => ({ scrub: null, checkpoints }), scrubNow: () => null },
    facts: () => ({
      uptimeMs: clock.monotonicMs() - startMs,
      loopDelayMsP99: null,
      swapUsedBytes: null,
      departure: { state: 'serving', userCount: 0 },
    }),
    randomBytes: (count) => Uint8Array.from({ length: count }, () => random.below(256)),
    diagnostics: async () => [],
  };
}
