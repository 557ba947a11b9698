/** The commented configuration file of a broker that starts for the first time. */

import { hostOf, portOf } from '../../config/broker-settings.ts';
import { portsOfSlot, slotOf } from '../../protocol/broker-ports.ts';
import type { SettingRow } from '../../protocol/requests/settings.ts';
import type { Location } from '../../protocol/requests/sites.ts';

/** The default of `init`. */
export const FIRST_GROUP_ID = 'broker-a';
export const SEGMENT_SIZE_BYTES = 2 ** 30;

export interface Member {
  readonly nodeId: string;
  readonly raftAddress: string;
}

export interface NewBroker extends Member, Location {
  readonly clusterId: string;
  readonly groupId: string;
  /** Parent of the node's data directory. */
  readonly dataDir: string;
  readonly namesrv: readonly string[];
  /** The gRPC address that all nodes of the broker group advertise. */
  readonly sharedAddress?: string | undefined;
  /** Set only for the founders of a production group. Later members follow the group. */
  readonly keepsUnconsumed?: boolean;
  /** The node takes the settings of a cluster that exists. */
  readonly followsCluster?: true;
  /** The values that a founder of a cluster records; if absent, the file suggests some. */
  readonly founds?: readonly SettingRow[];
  readonly origin:
    | { readonly members: readonly Member[]; readonly segmentSizeBytes: number }
    | { readonly join: readonly string[]; readonly token: string; readonly expiresAtMs: number };
}

/** @param accessText the access control settings, with their comments */
export function brokerConfigText(broker: NewBroker, path: string, accessText: string): string {
  const { nodeId, raftAddress, clusterId, groupId, dataDir, namesrv, origin, region, zone } =
    broker;
  const anyHost = anyHostFor(raftAddress);
  const slot = slotOf(raftAddress);
  const ports = portsOfSlot(slot);
  const remoting = `
# For RocketMQ 4 clients.
remoting: ${scalar(`${anyHost}:${ports.remoting}`)}`;
  return `# mq-raft-broker --config ${path}
# Every key: mq-raft config explain KEY. Check: mq-raft config validate ${path}

# A node id is never reused in its broker group, even after the node is removed.
node-id: ${nodeId}
cluster-id: ${clusterId}
group-id: ${groupId}

${originText(broker)}

# This node's log and votes. Never copy the directory or give it to another node.
dir: ${dataDir}/${nodeId}

# Where this node runs. The broker group records it once; after that, use mq-raft site locate.
${region === undefined ? '# region: eu' : `region: "${region}"`}
${zone === undefined ? '# zone: eu-1a' : `zone: "${zone}"`}

# Listen addresses for RocketMQ 5 clients, for peers and administration, for monitoring.
grpc: ${scalar(`${anyHost}:${ports.grpc}`)}
raft: ${scalar(`${anyHost}:${portOf(raftAddress)}`)}
http: ${scalar(`${anyHost}:${ports.http}`)}${slot === 1 ? '' : remoting}

${advertisedText(broker)}

${accessText}

# List every name server; they do not share registrations.
namesrv:${namesrv.length === 0 ? ' []' : listText(namesrv)}
${'members' in origin ? segmentText(origin.segmentSizeBytes) : ''}
# Sends are refused when less than the reserve is free.
# disk-reserve-bytes: 1073741824

${settingsText(broker)}`;
}

/** The listen address of all interfaces. The IPv6 form takes IPv4 connections too. */
export function anyHostFor(address: string): string {
  return address.startsWith('[') ? '[::]' : '0.0.0.0';
}

/** @returns 0 if the file has no token */
export function tokenExpiryMsOf(configText: string): number {
  return Date.parse(/^# It expires at (\S+)$/m.exec(configText)?.[1] ?? '') || 0;
}

function rowsText(rows: readonly SettingRow[]): string {
  return rows.map(({ key, value }) => `${key}: ${value}\n`).join('');
}

function settingsText({ founds, followsCluster, keepsUnconsumed }: NewBroker): string {
  if (founds !== undefined)
    return `# The cluster records these at its first start. After that, change them in the cluster file.\n${rowsText(founds)}`;
  if (!followsCluster) return FOUNDER_TEXT + (keepsUnconsumed === true ? KEEP_TEXT : '');
  return "# Retention and limits are the cluster's: see mq-raft cluster settings.\n";
}

const FOUNDER_TEXT = `# How long to keep messages; 0 means forever. A new cluster records its founders' value.
# After the first start, change it with: mq-raft cluster settings set retention-hours HOURS
retention-hours: 72
`;

const KEEP_TEXT = `
# New topics keep unconsumed messages beyond that time, even if the disk then refuses sends.
keep-unconsumed: true
`;

function originText({ origin }: NewBroker): string {
  if ('join' in origin) {
    return `# Used at the first start only: the members to ask, and a token that works once.
# It expires at ${new Date(origin.expiresAtMs).toISOString()}
join:${listText(origin.join)}
token: "${origin.token}"`;
  }
  const members = origin.members.map((each) => `\n  ${each.nodeId}: ${scalar(each.raftAddress)}`);
  return `# The founding members. Use the same list on each, and do not update it when members change.
members:${members.join('')}`;
}

function advertisedText({ origin, raftAddress, sharedAddress }: NewBroker): string {
  const { grpc, http, remoting } = portsOfSlot(slotOf(raftAddress));
  if ('members' in origin && sharedAddress === undefined) {
    return `# Advertised addresses, if they differ from this node's address in members:
# advertise-grpc: mq.example.com:${grpc}
# advertise-raft: ${raftAddress}
# advertise-http: mq.example.com:${http}`;
  }
  const own = (port: number) => scalar(`${hostOf(raftAddress)}:${port}`);
  // Classic clients need each node under an address of its own, and would be given the shared host.
  const classic = sharedAddress === undefined ? '' : `advertise-remoting: ${own(remoting)}\n`;
  return `# Where others reach this node.
advertise-grpc: ${sharedAddress === undefined ? own(grpc) : scalar(sharedAddress)}
${classic}advertise-raft: ${scalar(raftAddress)}
advertise-http: ${own(http)}`;
}

function segmentText(sizeBytes: number): string {
  return `
# Fixed when the directory is created, and the same on all members.
segment-size-bytes: ${sizeBytes}
`;
}

function listText(addresses: readonly string[]): string {
  return addresses.map((address) => `\n  - ${scalar(address)}`).join('');
}

/** YAML would read the brackets of an IPv6 address as a list. */
export function scalar(address: string): string {
  return address.startsWith('[') ? `"${address}"` : address;
}
