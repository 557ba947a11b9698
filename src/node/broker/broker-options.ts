/** The settings of a broker, in the form that its parts take. */

import { HOUR_MS } from '../../base/durations.ts';
import { NodeId } from '../../base/units.ts';
import {
  type Addresses,
  advertisedAddresses,
  type BrokerValues,
  type RemotingAddresses,
  remotingAddresses,
} from '../../config/broker-settings.ts';
import { ownSettingsOf } from '../../config/cluster-settings.ts';
import type { Origin } from '../../config/resolve-settings.ts';
import type { OwnSettings } from '../../protocol/cluster-settings.ts';
import { type Location, locationOf } from '../../protocol/requests/sites.ts';
import type { ScrubLimits } from '../../store/log/scrub/scrubber.ts';
import { type TlsOptions, tlsOptionsOf } from '../process/node-tls.ts';
import { type StopGrace, stopGraceOf } from './hand-over.ts';

export interface AccessOptions {
  readonly mode: BrokerValues['access-mode'];
  /** The mode was given, and is not just the default. */
  readonly isModeChosen: boolean;
  /** null: the cluster has no key, and its nodes do not sign. */
  readonly keyPath: string | null;
  /** The setting `oidc-secret-file`. */
  readonly clientSecretPath: string | null;
  readonly adminFrom: readonly string[];
  readonly proxyFrom: readonly string[];
  /** The setting `require-security`. */
  readonly isRequiring: boolean;
}

export interface Member {
  readonly nodeId: NodeId;
  readonly raftAddress: string;
}

/** The options after bootstrap.ts has determined the broker group. */
export interface BrokerOptions extends Omit<AskedOptions, 'clusterId' | 'groupId' | 'token'> {
  readonly clusterId: string;
  readonly groupId: string;
  /** The initial members. A node that joined later is not among them. */
  readonly members: readonly Member[];
  /** The uuid for a directory without a superblock; null: a new uuid is generated. */
  readonly storeUuid: string | null;
}

/** The options as configured. */
export interface AskedOptions {
  readonly nodeId: NodeId;
  /** null: taken from the group that the node joins. */
  readonly clusterId: string | null;
  readonly groupId: string | null;
  /** Empty: the node joins, or has joined. */
  readonly members: readonly Member[];
  /** Addresses of members to send the join request to. */
  readonly join: readonly string[];
  readonly token: string | null;
  readonly location: Location;
  readonly directory: string;
  /** Listen addresses. */
  readonly grpc: string;
  readonly raft: string;
  readonly http: string;
  /** null: RocketMQ 4 clients are not served. */
  readonly remoting: RemotingAddresses | null;
  /** The addresses that clients, peers and name servers are given. */
  readonly advertised: Addresses;
  readonly nameServers: readonly string[];
  readonly segmentSizeBytes: number;
  /** null: derived from the size of the disk. */
  readonly diskReserveBytes: number | null;
  /** The settings of the cluster that this node was given. */
  readonly ownSettings: OwnSettings;
  /** All settings under their configuration keys, for support bundles. */
  readonly settings: BrokerValues;
  /** Retention stops waiting for a member that has been silent for longer. */
  readonly memberGraceSeconds: number;
  /** The scrubber's maximum read rate per second; 0 turns it off. */
  readonly scrubRateBytes: number;
  /** Target time for one pass of the scrubber; 0 turns it off. */
  readonly scrubPeriodHours: number;
  readonly cachesAllWrites: boolean;
  /** How long a stopping node waits for its clients to move. */
  readonly stopGrace: StopGrace;
  /** The leader raises the group's feature level up to this; null: to the highest that all members support. */
  readonly featureLevelMax: number | null;
  readonly tls: TlsOptions;
  readonly access: AccessOptions;
  readonly supervised: boolean;
  readonly logLevel: string;
}

/** The values must have passed `brokerProblems`. */
export function brokerOptionsOf(
  values: BrokerValues,
  origins?: ReadonlyMap<string, Origin>,
): AskedOptions {
  return {
    nodeId: NodeId(values['node-id']),
    clusterId: values['cluster-id'],
    groupId: values['group-id'],
    members: values.members.map((member) => ({ ...member, nodeId: NodeId(member.nodeId) })),
    join: values.join,
    token: values.token,
    location: locationOf(values),
    settings: values,
    directory: values.dir,
    grpc: values.grpc,
    raft: values.raft,
    http: values.http,
    remoting: remotingAddresses(values),
    advertised: advertisedAddresses(values),
    nameServers: values.namesrv,
    segmentSizeBytes: values['segment-size-bytes'],
    diskReserveBytes: values['disk-reserve-bytes'],
    ownSettings: ownSettingsOf(values, origins),
    memberGraceSeconds: values['member-grace-seconds'],
    scrubRateBytes: values['scrub-rate-bytes'],
    scrubPeriodHours: values['scrub-period-hours'],
    cachesAllWrites: values['cache-all-writes'],
    stopGrace: stopGraceOf(values['stop-grace-seconds'] ?? (values.supervised ? 0 : null)),
    featureLevelMax: values['feature-level'] === 'auto' ? null : values['feature-level'],
    tls: tlsOptionsOf(values),
    access: {
      mode: values['access-mode'],
      isModeChosen: origins?.get('access-mode')?.kind !== 'default',
      keyPath: values['access-key-file'],
      clientSecretPath: values['oidc-secret-file'],
      adminFrom: values['admin-from'],
      proxyFrom: values['proxy-from'],
      isRequiring: values['require-security'],
    },
    supervised: values.supervised,
    logLevel: values['log-level'],
  };
}

/** null: switched off. */
export function scrubLimitsOf(options: BrokerOptions): ScrubLimits | null {
  const { scrubRateBytes, scrubPeriodHours } = options;
  if (scrubRateBytes === 0 || scrubPeriodHours === 0) return null;
  return { bytesPerSecondMax: scrubRateBytes, periodMs: scrubPeriodHours * HOUR_MS };
}
