/** The settings of a broker. Flags, variables, help and docs/configuration.md are generated from this table. */

import * as z from 'zod';
import { BROKER_GROUP_NAME, BROKER_GROUP_NAME_RULE } from '../base/broker-group-name.ts';
import { CLUSTER_ID, CLUSTER_ID_RULE } from '../base/cluster-name.ts';
import { GIB, KIB } from '../base/sizes.ts';
import { SERVED_LEVEL_MIN } from '../protocol/level-of.ts';
import { parseHostAddress } from '../protocol/message/host-address.ts';
import { NAME_SERVER_COUNT_MAX } from '../protocol/name-server-list.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../raft/entry.ts';
import { accessProblems, accessSettings } from './access-settings.ts';
import { clusterSettings } from './cluster-settings.ts';
import {
  listenAddress,
  logLevel,
  peerAddress,
  supervised,
  tlsProblems,
  tlsSettings,
  wholeBytes,
  word,
} from './common-settings.ts';
import { diskSettings } from './disk-settings.ts';
import { machineSettings } from './machine-settings.ts';
import { obsoleteSettings } from './obsolete-settings.ts';
import { type Problem, problem } from './problem.ts';
import { REMOTING_PORT, remotingSettings } from './remoting-settings.ts';
import { flagOf, type ServerSettings, setting, type ValuesOf } from './setting.ts';

const SEGMENT_SIZE_BYTES_DEFAULT = GIB;
/** Room for the largest entry beside the header. */
const SEGMENT_SIZE_BYTES_MIN = 64 * KIB;
/** The store's limit (src/store/log/limits.ts). */
const SEGMENT_SIZE_BYTES_MAX = 2 * GIB;
/** A larger value is probably a typo. */
const DISK_RESERVE_BYTES_MAX = 1024 * GIB;
/** SNAPSHOT_LIMITS.memberGraceMs of the replica. */
const MEMBER_GRACE_SECONDS_DEFAULT = 3_600;
/** Thirty days; the disk is full long before. */
const MEMBER_GRACE_SECONDS_MAX = 2_592_000;
/**
 * Push consumers look for another node every 5 s. A full route refresh takes 30 s, but few supervisors wait that long.
 */
export const STOP_GRACE_SECONDS_DEFAULT = 10;
/** An hour; a larger value is probably a typo. */
const STOP_GRACE_SECONDS_MAX = 3_600;
/** A sanity bound. */
const FEATURE_LEVEL_LIMIT = 1_000;
export const FOUNDER_COUNT_MAX = 9;

const isLiteral = (text: string): boolean => parseHostAddress(text) !== null;

const table = {
  'node-id': setting({
    form: 'text',
    value: 'name',
    schema: word,
    standard: undefined,
    help: 'name of this replica; never reused within its broker group',
    more: 'It is stored in the data directory. Give a replacement machine a new name.',
    example: 'n1',
  }),
  'cluster-id': setting({
    form: 'text',
    value: 'name',
    schema: z.string('must be a word').regex(CLUSTER_ID, `must be ${CLUSTER_ID_RULE}`).nullable(),
    standard: null,
    standardText: 'learned on joining; required for founders',
    help: 'name of the cluster; peers from other clusters are refused',
    more: 'Use the same value on all broker groups that share name servers; one that was [restored into the cluster](operations/backup.md#restore-one-group-into-its-cluster) has a dot and a suffix after it. A joining node learns it from its broker group; if set, it must match.',
    example: 'payments',
  }),
  'group-id': setting({
    form: 'text',
    value: 'name',
    schema: z
      .string('must be a word')
      .regex(BROKER_GROUP_NAME, `must be ${BROKER_GROUP_NAME_RULE}`)
      .nullable(),
    standard: null,
    standardText: 'learned on joining; required for founders',
    help: 'name of the broker group',
    more: 'The nodes of a broker group share one log, and topics can span broker groups. Consumers that are allocated queues by machine room need names such as `east@broker-a`. A joining node learns it from the broker group; if set, it must match.',
    example: 'broker-a',
  }),
  members: setting({
    form: 'members',
    value: 'n1=host:port,...',
    schema: z
      .array(z.object({ nodeId: word, raftAddress: peerAddress }))
      .max(FOUNDER_COUNT_MAX, `must name at most ${FOUNDER_COUNT_MAX} replicas`),
    standard: [],
    standardText: 'none: the node joins, or has joined',
    help: 'founding members of the broker group, including this node',
    more: 'Use the same list on all founders and do not change it; add later members with `mq-raft member add`. Host names are resolved on every connection.',
    example: 'n1=10.0.0.1:10912,n2=10.0.0.2:10912,n3=10.0.0.3:10912',
  }),
  join: setting({
    form: 'list',
    value: 'host:port,...',
    schema: z
      .array(peerAddress)
      .max(FOUNDER_COUNT_MAX, `must name at most ${FOUNDER_COUNT_MAX} members`),
    standard: [],
    standardText: 'none',
    help: 'members to contact when joining; needs an empty directory and a token',
    more: 'Use this instead of members on a node that is added later. `mq-raft member add` prints the command. After the node has joined, join and token can be kept or removed.',
    example: '10.0.0.1:10912,10.0.0.2:10912',
  }),
  token: setting({
    form: 'text',
    value: 'token',
    schema: z.string().min(1, 'must not be empty').nullable(),
    standard: null,
    standardText: 'none',
    help: 'join token from `mq-raft member add`; single use, valid for a day',
    more: 'Prefer the environment variable: flags are visible to all users of the machine.',
    example: 'c2VjcmV0',
    isSecret: true,
  }),
  region: setting({
    form: 'text',
    value: 'name',
    schema: word.nullable(),
    standard: null,
    standardText: 'none',
    help: 'city or region of this node; it contains zones',
    more: 'The broker group records it once. After that, only `mq-raft site locate` changes it.',
    example: 'eu',
  }),
  zone: setting({
    form: 'text',
    value: 'name',
    schema: word.nullable(),
    standard: null,
    standardText: 'none',
    help: 'failure domain of this node, such as a rack or data centre',
    more: 'Recorded like `region`. Zones in different regions need different names. `mq-raft site show` says what the broker group survives.',
    example: 'eu-1a',
  }),
  dir: setting({
    form: 'text',
    value: 'path',
    schema: z.string().min(1, 'must be a path'),
    standard: undefined,
    help: 'data directory of this replica',
    more: 'Created if missing. Never copy it to another node, and never start an emptied directory under its old node id.',
    example: '/var/lib/mq-raft/n1',
  }),
  'derived-dir': setting({
    form: 'text',
    value: 'path',
    schema: z.string().min(1, 'must be a path').nullable(),
    standard: null,
    standardText: 'inside the data directory',
    help: 'existing directory for the derived state, on a different disk from the log',
    more: 'The first start with it rebuilds the derived state there. See [separate disks](operations/sizing.md#separate-disks).',
    example: '/mnt/index/mq-raft',
  }),
  grpc: setting({
    form: 'text',
    value: 'ip:port',
    schema: listenAddress,
    standard: '127.0.0.1:8081',
    help: 'listen address for RocketMQ 5 clients',
    more: 'With 0.0.0.0, set advertise-grpc to the address that clients should use. A socket passed by systemd (socket activation) takes precedence.',
    example: '0.0.0.0:8081',
  }),
  raft: setting({
    form: 'text',
    value: 'host:port',
    schema: peerAddress,
    standard: '127.0.0.1:10912',
    help: 'listen address for peers and administration',
    more: 'Other members and the command line connect to it. Clients do not need access.',
    example: '0.0.0.0:10912',
  }),
  http: setting({
    form: 'text',
    value: 'host:port',
    schema: peerAddress,
    standard: '127.0.0.1:9910',
    help: 'listen address for health checks, metrics and the web page',
    more: 'Serves /livez (alias /healthz), /readyz and /metrics.',
    example: '0.0.0.0:9910',
  }),
  'advertise-grpc': setting({
    form: 'text',
    value: 'host:port',
    schema: peerAddress.nullable(),
    standard: null,
    standardText: 'the grpc address; for 0.0.0.0, the host of this node in members',
    help: 'address given to RocketMQ 5 clients',
    more: 'Set it behind NAT or in containers. The broker tests it at startup and warns if it is unreachable.',
    example: 'mq1.example.com:8081',
  }),
  'advertise-raft': setting({
    form: 'text',
    value: 'host:port',
    schema: peerAddress.nullable(),
    standard: null,
    standardText: 'the raft address; for 0.0.0.0, the address of this node in members',
    help: 'address given to peers, name servers and the command line',
    more: 'A host name is resolved on every connection, so its IP address may change.',
    example: 'mq1.internal:10912',
  }),
  'advertise-http': setting({
    form: 'text',
    value: 'host:port',
    schema: peerAddress.nullable(),
    standard: null,
    standardText: 'the http address; for 0.0.0.0, the host of this node in members',
    help: 'address published for health checks and metrics',
    more: 'Shown by `mq-raft status -o json`.',
    example: 'mq1.internal:9910',
  }),
  namesrv: setting({
    form: 'list',
    value: 'host:port,...',
    schema: z
      .array(peerAddress)
      .max(NAME_SERVER_COUNT_MAX, `must name at most ${NAME_SERVER_COUNT_MAX} name servers`),
    standard: [],
    standardText: 'none',
    help: 'name servers to register with',
    more: 'List all of them, because name servers do not share data. The [cluster setting](operations/cluster-file.md#name-servers) `name-servers` overrides it.',
    example: '10.0.0.1:9876,10.0.0.2:9876',
  }),
  ...tlsSettings,
  ...accessSettings,
  'segment-size-bytes': setting({
    form: 'number',
    value: 'bytes',
    schema: wholeBytes
      .min(SEGMENT_SIZE_BYTES_MIN, `must be at least ${SEGMENT_SIZE_BYTES_MIN}`)
      .max(SEGMENT_SIZE_BYTES_MAX, `must be at most ${SEGMENT_SIZE_BYTES_MAX}`)
      .multipleOf(SEGMENT_HEADER_SIZE_BYTES, `must be a multiple of ${SEGMENT_HEADER_SIZE_BYTES}`),
    standard: SEGMENT_SIZE_BYTES_DEFAULT,
    help: 'size of each log file',
    more: 'Fixed when the directory is created, and the same on all nodes of a broker group. Retention deletes whole files, so use small segments on small disks. A message must fit into one.',
    example: '268435456',
  }),
  'disk-reserve-bytes': setting({
    form: 'number',
    value: 'bytes',
    schema: wholeBytes
      .min(0, 'must not be negative')
      .max(DISK_RESERVE_BYTES_MAX, `must be at most ${DISK_RESERVE_BYTES_MAX}`)
      .nullable(),
    standard: null,
    standardText: '5 % of the disk, within bounds',
    help: 'refuse new messages when free space falls below this',
    more: 'The reserve keeps deletions, offsets and acknowledgements working on a full disk.',
    example: '1073741824',
  }),
  ...clusterSettings,
  ...remotingSettings,
  ...machineSettings,
  ...obsoleteSettings,
  'member-grace-seconds': setting({
    form: 'number',
    value: 'seconds',
    schema: z
      .number('must be a number of seconds')
      .min(0, 'must not be negative')
      .max(MEMBER_GRACE_SECONDS_MAX, `must be at most ${MEMBER_GRACE_SECONDS_MAX}`),
    standard: MEMBER_GRACE_SECONDS_DEFAULT,
    help: 'how long to keep log entries for an unreachable member',
    more: 'After that, it catches up from a snapshot. Entries for a reachable member are kept indefinitely, unless the disk is nearly full.',
    example: '7200',
  }),
  ...diskSettings,
  'stop-grace-seconds': setting({
    form: 'number',
    value: 'seconds',
    schema: z
      .number('must be a number of seconds')
      .min(0, 'must not be negative')
      .max(STOP_GRACE_SECONDS_MAX, `must be at most ${STOP_GRACE_SECONDS_MAX}`)
      .nullable(),
    standard: null,
    standardText: `${STOP_GRACE_SECONDS_DEFAULT}, or 35 while classic producers are connected; 0 with \`supervised\``,
    help: 'how long a stopping node waits for its clients to move',
    more: "The node first transfers leadership and leaves the routes. It stops early if it has no clients, was drained, or gets a second signal. 0 stops immediately without a transfer. The supervisor's stop timeout must be longer than this.",
    example: '30',
  }),
  'feature-level': setting({
    form: 'text',
    value: 'auto|level',
    schema: z.union([z.literal('auto'), z.coerce.number().int().min(1).max(FEATURE_LEVEL_LIMIT)], {
      error: `must be auto, or a level from 1 to ${FEATURE_LEVEL_LIMIT}`,
    }),
    standard: 'auto',
    help: 'highest feature level to enable automatically',
    more: `A new broker group starts at this level. In an upgraded one, the leader raises the level once all members have supported it for ten minutes. Older versions can then no longer take part. To raise it manually, set this to the current level and use \`mq-raft cluster features --finalize LEVEL\`. A value below ${SERVED_LEVEL_MIN} counts as ${SERVED_LEVEL_MIN}.`,
    example: String(SERVED_LEVEL_MIN),
    noteOn: (level) =>
      level !== 'auto' && level < SERVED_LEVEL_MIN
        ? `feature-level ${level} counts as ${SERVED_LEVEL_MIN}, the lowest that this version serves`
        : null,
  }),
  supervised,
  'log-level': logLevel,
} as const;

export type BrokerTable = typeof table;
export type BrokerValues = ValuesOf<BrokerTable>;

export const BROKER_SETTINGS: ServerSettings<BrokerTable> = {
  program: 'mq-raft-broker',
  description: 'One replica of one broker group.',
  variablePrefix: 'MQ_RAFT_BROKER_',
  table,
};

export interface Addresses {
  readonly grpc: string;
  readonly raft: string;
  readonly http: string;
}

/** Problems that involve several settings. */
export function brokerProblems(values: BrokerValues): readonly Problem[] {
  const nodeId = values['node-id'];
  const ids = values.members.map((member) => member.nodeId);
  const problems: Problem[] = [...tlsProblems(values), ...accessProblems(values)];
  if (ids.length > 0 && !ids.includes(nodeId)) {
    problems.push(problem('members', `${ids.join(', ')} do not include this node, ${nodeId}`));
  }
  for (const key of ['cluster-id', 'group-id'] as const) {
    if (ids.length === 0 || values[key] !== null) continue;
    problems.push(problem(key, 'required on a founder (members is given)', `give ${flagOf(key)}`));
  }
  if (ids.length > 0 && values.join.length > 0) {
    const what = 'a node is a founder (members) or joins later (join), not both';
    problems.push(problem('join', what, 'leave out one of them'));
  }
  if (new Set(ids).size !== ids.length) {
    problems.push(problem('members', `an id occurs twice in ${ids.join(', ')}`));
  }
  const advertised = advertisedAddresses(values);
  for (const name of ['grpc', 'raft', 'http'] as const) {
    if (!isEveryAddress(advertised[name])) continue;
    const what = `${advertised[name]} is not an address that others can connect to`;
    problems.push(problem(`advertise-${name}`, what, `give ${flagOf(`advertise-${name}`)}`));
  }
  return problems;
}

export function advertisedAddresses(values: BrokerValues): Addresses {
  const own = values.members.find(({ nodeId }) => nodeId === values['node-id'])?.raftAddress;
  const outward = (listen: string): string =>
    isEveryAddress(listen) && own !== undefined ? `${hostOf(own)}:${portOf(listen)}` : listen;
  const raft = isEveryAddress(values.raft) && own !== undefined ? own : values.raft;
  return {
    grpc: values['advertise-grpc'] ?? outward(values.grpc),
    raft: values['advertise-raft'] ?? raft,
    http: values['advertise-http'] ?? outward(values.http),
  };
}

/** The port for RocketMQ 4 clients. */
export interface RemotingAddresses {
  readonly listen: string;
  /** The address given to clients. */
  readonly advertised: string;
  /** The port was set explicitly, so a failure to bind it is fatal. */
  readonly isAsked: boolean;
}

/** null if the port is off. */
export function remotingAddresses(values: BrokerValues): RemotingAddresses | null {
  const asked = values.remoting;
  if (asked === 'off') return null;
  const listen = asked ?? `${hostOf(values.grpc)}:${REMOTING_PORT}`;
  const host = isEveryAddress(listen) ? hostOf(advertisedAddresses(values).grpc) : hostOf(listen);
  const advertised = values['advertise-remoting'] ?? `${host}:${portOf(listen)}`;
  return { listen, advertised, isAsked: asked !== null };
}

/** Whether the address is a wildcard (`0.0.0.0` or `::`), which cannot be advertised. */
function isEveryAddress(address: string): boolean {
  return ['0.0.0.0', '[::]', '::', '*'].includes(hostOf(address));
}

/** Whether the host is an IP address, which needs no DNS lookup. */
export function isLiteralAddress(address: string): boolean {
  return isLiteral(address);
}

export function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}
