/** Access control of a broker process: the cluster key, request signing, and the gate for its ports. */

import { networkInterfaces } from 'node:os';
import { unreachable } from '../../../base/assert.ts';
import { FatalError } from '../../../base/errors.ts';
import {
  type AccessEvent,
  AccessGate,
  type AccessGateOptions,
} from '../../../broker/front/access/access-gate.ts';
import type { NodeSecurity } from '../../../broker/front/access/node-security.ts';
import type { StateCopy } from '../../../broker/front/state-copy.ts';
import { BROKERS } from '../../../config/access-settings.ts';
import type { Clock } from '../../../io/clock.ts';
import { DiskError } from '../../../io/disk.ts';
import { NodeDisk } from '../../../io/node/disk/node-disk.ts';
import { setNodeSigner } from '../../../io/node-channel.ts';
import { brokerError } from '../../../protocol/failures/errors.ts';
import { type Worded, worded } from '../../../protocol/failures/reasons.ts';
import { parseAddressRange } from '../../../protocol/security/address-range.ts';
import { signedHeaders } from '../../../protocol/security/signature.ts';
import { searchAuditTrail } from '../../../store/offline/inspect/audit-search.ts';
import { exitWith } from '../../process/exit.ts';
import type { KeyWatcher } from '../../process/key-watcher.ts';
import type { Logger } from '../../process/logger.ts';
import type { BrokerOptions } from '../broker-options.ts';
import { openAddresses } from './access-choice.ts';
import { AuditTrail } from './audit-trail.ts';

export interface NodeAccess {
  /** While the copy is empty, no user is known. */
  gate(state: StateCopy): AccessGate;
  /** Call this after the last request. */
  close(): Promise<void>;
}

interface AccessTools {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly security: Pick<NodeSecurity, 'inForce' | 'refusal'>;
}

/** Call this before the first connection. @param keyFile null: the node has no cluster key */
export function openNodeAccess(
  options: Pick<BrokerOptions, 'access' | 'directory' | Port>,
  keyFile: KeyWatcher | null,
  { clock, logger, security }: AccessTools,
): NodeAccess {
  const keys = keyFile?.ring ?? null;
  if (keys !== null) setNodeSigner(() => signedHeaders(keys.inUse.node, clock.wallMs()));
  const { directory } = options;
  const disk = new NodeDisk();
  const trail = new AuditTrail({ directory, disk, clock, onFail: exitForAudit });
  const onEvent = (event: AccessEvent): Promise<void> => {
    logAccessEvent(logger, event);
    return trail.add(event);
  };
  return {
    gate: (state) =>
      gateOf(state, {
        clock,
        logger,
        security,
        keys,
        onEvent,
        adminFrom: options.access.adminFrom,
        searchAudit: (query) => searchAuditTrail(disk, directory, query).catch(reportUnreadable),
      }),
    close: () => {
      keyFile?.close();
      return trail.close();
    },
  };
}

interface GateTools
  extends AccessTools,
    Pick<AccessGateOptions, 'keys' | 'onEvent' | 'searchAudit'> {
  /** The setting `admin-from`. */
  readonly adminFrom: readonly string[];
}

/** The gate of a node, in a process or in the simulation. */
export function gateOf(
  state: StateCopy,
  { adminFrom, logger, security, ...tools }: GateTools,
): AccessGate {
  return new AccessGate({
    ...tools,
    get mode() {
      return security.inForce.accessMode;
    },
    get refusal() {
      return security.refusal;
    },
    state,
    adminFrom: adminFrom.flatMap((text) => parseAddressRange(text) ?? []),
    isAdminFromBrokers: adminFrom.includes(BROKERS),
    ownAddresses: ownAddresses(logger),
    get requiresNodeCertificate() {
      return security.inForce.tlsClientAuth === 'nodes';
    },
  });
}

function ownAddresses(logger: Logger): readonly string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((each = []) =>
      each.map(({ address }) => address),
    );
  } catch (error) {
    // Listing the interfaces fails in a service sandbox without netlink sockets.
    if (!(error instanceof Error && 'code' in error)) throw error;
    logger.warn(
      { event: 'access.no_interfaces', why: error.message },
      'Cannot list network interfaces: only loopback counts as this machine',
    );
    return [];
  }
}

function reportUnreadable(error: unknown): never {
  if (!(error instanceof DiskError)) throw error;
  throw brokerError('auditUnreadable', { why: error.message });
}

/** Ends the process, so that no action goes unrecorded. */
function exitForAudit(error: unknown): never {
  if (!(error instanceof DiskError)) exitWith(error);
  const message = `Cannot write the audit trail: ${error.message}`;
  exitWith(new FatalError('diskFailed', message, { cause: error }));
}

type Port = 'grpc' | 'raft' | 'remoting' | 'http';

/** What other machines can do without credentials, and the setting that stops it; undefined if nothing. */
export function exposureOf(
  options: Pick<BrokerOptions, 'access' | Port>,
  security: AccessTools['security'],
): Worded | undefined {
  const { access, raft } = options;
  const mode = security.inForce.accessMode;
  const open = openAddresses(options);
  if (mode === 'enforce' || security.refusal !== null || open.length === 0) return undefined;
  const messaging = worded('messagesOpen', { addresses: open.join(', ') });
  // Only a cluster key, or a list without `brokers`, keeps strangers from replicating.
  const isListed = access.adminFrom.length > 0 && !access.adminFrom.includes(BROKERS);
  if (mode !== 'local-admin' && !isListed && open.includes(raft))
    return worded('administrationOpen', { messaging, address: raft });
  if (access.adminFrom.length === 0) return messaging;
  return worded('administrationLimited', { messaging, networks: access.adminFrom.join(', ') });
}

export function logExposure(logger: Logger, exposure: Worded | undefined): void {
  if (exposure === undefined) return;
  logger.warn(
    { event: 'access.open', exposure: exposure.message },
    'Other machines can reach this node: see docs/access.md',
  );
}

/** Logs every refusal and every change. */
function logAccessEvent(logger: Logger, { kind, reason: _, ...facts }: AccessEvent): void {
  const fields = { event: `access.${kind}`, ...facts };
  switch (kind) {
    case 'refused':
      logger.warn(fields, 'Refused a request');
      return;
    case 'tolerated':
      logger.warn(fields, 'Would refuse a request if access-mode were enforce');
      return;
    case 'operated':
      logger.info(fields, 'Received an operator request');
      return;
    default:
      unreachable(kind);
  }
}
