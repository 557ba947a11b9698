/** What administration needs from the rest of the process and from the other nodes. */

import type { NodeId } from '../../../base/units.ts';
import { createAdminCallClient } from '../../../client/admin-client.ts';
import { Connections } from '../../../client/connections.ts';
import type { Clock } from '../../../io/clock.ts';
import type { AdminCall, AdminReply } from '../../../protocol/admin/admin.ts';
import type { Departure, KnownNameServer } from '../../../protocol/admin/admin-report.ts';
import type { RoomReport } from '../../../protocol/broker-api.ts';
import type { Worded } from '../../../protocol/failures/reasons.ts';
import type { ArchiveLag } from '../../../protocol/requests/archive.ts';
import type { SecurityReport } from '../../../protocol/requests/security.ts';
import type { SettingRow } from '../../../protocol/requests/settings.ts';
import type { StandbyReport } from '../../../protocol/requests/standby.ts';
import type { NameConflict } from '../../../protocol/requests/status.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { BrokerGroups } from '../../common/broker-groups.ts';
import type { MixedSubscription } from '../core/consume/subscriptions.ts';
import type { LeaderTime } from '../core/leader/leader-time.ts';
import type { CapacityUsage } from '../core/metadata/capacity.ts';
import type { Settings } from '../core/metadata/settings.ts';
import type { FullGroup } from '../messaging/pop/receive-message.ts';
import type { SharedClientId } from '../messaging/pull/group-members.ts';
import type { WholeOutlook } from '../messaging/retention/outlook-scan.ts';

/** Calls the admin service of another node. */
export interface AdminTransport {
  /** One attempt. Rejects only with BrokerCallFailure: no answer came, and the effect is unknown. */
  call(address: string, call: AdminCall, signal: AbortSignal): Promise<AdminReply>;
  close(): void;
}

/** Facts that only the process knows. */
export interface NodeFacts {
  readonly version: string;
  /** The `zone` setting; empty if unset. */
  readonly zone: string;
  readonly region?: string | undefined;
  readonly directory?: string;
  readonly uptimeMs: number;
  readonly loopDelayMsP99: number | null;
  readonly swapUsedBytes: number | null;
  readonly scrubFinishedAtMs: number | null;
  /** Describes a repair that runs while the node follows; empty if there is none. */
  readonly repair: string;
  readonly departure: Departure;
  /** What unauthenticated callers can do from other machines, as in NodeReport. */
  readonly exposure?: Worded | undefined;
  readonly nameConflict?: NameConflict | undefined;
  /** This node's values of the settings that the cluster has not recorded. */
  readonly unrecorded?: readonly SettingRow[];
  readonly nameServers?: readonly KnownNameServer[];
}

/** Long-running work on one node. Each returns a sentence for the operator, or throws AdminError. */
export interface NodeTasks {
  /** Resolves when the snapshot is durable. */
  takeSnapshot(): Promise<string>;
  /** Resolves when the scrub has started. */
  scrub(): Promise<string>;
  /** Runs at the leader of a restored group. Resolves when the group has rejoined its cluster. */
  rejoin(): Promise<string>;
}

/** A running member that this node must give way to, and the feature level of their group. */
export interface OlderMember {
  readonly nodeId: NodeId;
  readonly version: string;
  readonly level: number;
}

export interface AdminOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  /** The broker's time, to be compared with the other members' clocks. Default: no comparison. */
  readonly time?: LeaderTime;
  /** See ClockReconcilerOptions. */
  readonly onClockOff?: (aheadMs: number) => void;
  readonly transport: AdminTransport;
  /** The initial members, passed on to joining nodes. */
  readonly founders: readonly { readonly nodeId: NodeId; readonly raftAddress: string }[];
  /** The `admin-from` setting, passed on to new members. */
  readonly adminFrom?: readonly string[];
  readonly facts: () => NodeFacts;
  /** Default: the node reports no security settings and enforces no requirement. */
  readonly security?: () => SecurityReport;
  readonly diskRoom: () => RoomReport | null;
  readonly tasks: NodeTasks;
  /** Consumer groups whose members poll with different filters. */
  readonly mixedSubscriptions: () => readonly MixedSubscription[];
  readonly sharedClientIds?: () => readonly SharedClientId[];
  readonly fullGroups?: () => readonly FullGroup[];
  readonly outlook?: () => Promise<WholeOutlook>;
  readonly catalogueHealth?: () => CatalogueHealth;
  readonly standbyReport?: () => StandbyReport | null;
  readonly archiveLag?: () => ArchiveLag | null;
  readonly capacityUsage: () => readonly CapacityUsage[];
  /** The highest feature level that the leader activates automatically; null: the highest that all members support. */
  readonly featureLevelMax?: number | null;
  /** See MigrationOptions. */
  readonly onOlderMember: (older: OlderMember) => void;
  /** Default: leadership is not spread among the machines of several broker groups. */
  readonly brokerGroups?: BrokerGroups;
  /** Default: settings that the log lacks stay unrecorded. */
  readonly settings?: Pick<Settings, 'unrecorded' | 'gathered'>;
  /** Whether a node of this retired broker group may still run. Default: certificates are not recorded or revoked. */
  readonly mayRun?: (brokerGroup: string) => Promise<boolean>;
  /** Randomness for join tokens. */
  readonly randomBytes: (count: number) => Uint8Array;
}

/** Keeps one connection to each member that it has called. */
export function createGrpcAdminTransport(): AdminTransport {
  const connections = new Connections(createAdminCallClient);
  return {
    call: (address, call, signal) => connections.to(address).call(call, signal),
    close: () => connections.close(),
  };
}

export interface CatalogueHealth {
  /** Why the group cannot join or copy the catalogue; empty if it can. */
  readonly trouble: string;
  readonly reason?: Worded['reason'];
  readonly differenceCount: number;
}
