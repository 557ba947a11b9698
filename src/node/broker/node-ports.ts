/**
 * Everything that a node's services need from outside. The process supplies sockets and files; the simulation supplies models.
 */

import type { ForwardTransport } from '../../broker/common/forward-transport.ts';
import type { Expander } from '../../broker/common/readable-bodies.ts';
import type { AccessGate } from '../../broker/front/access/access-gate.ts';
import type { NodeSecurity } from '../../broker/front/access/node-security.ts';
import type { StateCopy } from '../../broker/front/state-copy.ts';
import type { AdminTransport, NodeFacts } from '../../broker/group/admin/admin-ports.ts';
import type { IntegrityReport } from '../../broker/group/admin/view/node-report.ts';
import type { createBroker } from '../../broker/group/broker.ts';
import type { ActivitySources } from '../../broker/group/messaging/activity/handlers.ts';
import type { BrokerCallClient } from '../../client/broker-call-client.ts';
import type { NameServer, NameServerUse } from '../../client/name-server-client.ts';
import type { Clock } from '../../io/clock.ts';
import type { RoomReport } from '../../protocol/broker-api.ts';
import type { KeyRing } from '../../protocol/security/key-ring.ts';
import type { Replica } from '../../replica/replica.ts';
import type { RunningReplica } from '../../replica/replica-options.ts';
import type { Logger } from '../process/logger.ts';
import type { BrokerOptions } from './broker-options.ts';

export type NodeReplica = Replica &
  Pick<RunningReplica, 'fence' | 'force' | 'logExtent' | 'snapshotService'>;

export interface NodePorts {
  readonly options: BrokerOptions;
  readonly replica: NodeReplica;
  readonly clock: Clock;
  readonly logger: Logger;
  /** `security`, `access` and `copy` exist before the replica, because a starting node already answers callers. */
  readonly security: NodeSecurity;
  readonly access: AccessGate;
  readonly copy: StateCopy;
  readonly network: NetworkPorts;
  readonly machine: MachinePorts;
  /** Simulations pass one that shortens periods or plants a bug. */
  readonly createBroker: typeof createBroker;
  /** Called when the group has failed over without this node. The callback must end the node. */
  readonly onSuperseded: (why: string) => void;
  /** Called when a restored group has replaced this one. The callback must end the node. */
  readonly onReplaced: (why: string) => void;
  /** Called when members of an older version serve the group below the served level. The callback must end the node. */
  readonly onOlderMember: (why: string) => void;
}

export interface NetworkPorts {
  /** The `ip:port` written into stored messages. */
  readonly storeHost: string;
  /** Transports to the other nodes of this broker group. The node closes both. */
  readonly forwards: ForwardTransport;
  readonly admin: AdminTransport;
  /** Connects to a node of another broker group. */
  connectBroker(address: string): BrokerCallClient;
  /** @param key signs registrations */
  connectNameServer(address: string, keys: KeyRing | null, use: NameServerUse): NameServer;
  /** The source `ip:port` of each replication stream. */
  peerAddresses(): readonly string[];
  /** All IP addresses of a host; null if the lookup fails. */
  resolve(host: string): Promise<readonly string[] | null>;
}

export interface MachinePorts {
  diskRoom(): RoomReport;
  /** What the node reports about its log, its certificate and its long tasks. */
  readonly integrity: {
    report(): IntegrityReport;
    /** Starts a pass of the scrubber. @returns a message for the operator; null if scrubbing is off */
    scrubNow(): string | null;
  };
  facts(): Pick<NodeFacts, 'departure' | 'loopDelayMsP99' | 'swapUsedBytes' | 'uptimeMs'>;
  randomBytes(count: number): Uint8Array;
  readonly diagnostics: ActivitySources['diagnostics'];
  /** Omitted: bodies are decompressed on this thread. */
  readonly expander?: Expander;
}
