/**
 * Where the processes of a local cluster listen and keep their data. Ports of the last run are kept
 * where they are free: members of a group are known by their addresses.
 */
import { isAbsolute, join, relative } from 'node:path';
import { PORT_MAX } from '../../base/port.ts';
import type { DevNodeRecord, DevRecord } from '../../cli/invocation/dev-record.ts';

export const HOST = '127.0.0.1';
export const CLUSTER_ID = 'dev';
/** The ids of the broker groups, in order. */
const GROUP_IDS = ['broker-a', 'broker-b', 'broker-c'] as const;
export const NODE_COUNT_DEFAULT = 3;
const NAME_SERVER_COUNT = 2;

const WELL_KNOWN = {
  nameServer: 9876,
  grpc: 8081,
  remoting: 10911,
  raft: 10912,
  http: 9910,
} as const;
/** Raft ports lie ten apart: room for the classic protocol's ports beside each. */
const RAFT_PORT_STEP = 10;

export interface DevPlan {
  readonly nodes: readonly DevNodeRecord[];
  readonly nameServers: readonly string[];
  /** Preferred ports that were taken, with their replacements. */
  readonly moves: readonly { readonly what: string; readonly from: number; readonly to: number }[];
}

export interface PlanOptions {
  readonly directory: string;
  /** Nodes in each group. */
  readonly nodeCount: number;
  readonly groupCount: number;
  /** Standbys in each group. Default: none. */
  readonly standbyCount?: number;
  readonly basePort: number | null;
  readonly record: DevRecord | null;
  readonly choosePorts: (preferred: readonly number[]) => Promise<readonly number[]>;
}

export async function planDev(options: PlanOptions): Promise<DevPlan> {
  const preferred = preferredPorts(options);
  const ports = await options.choosePorts(preferred.map(({ port }) => port));
  const at = (i: number): string => `${HOST}:${ports[i]}`;
  const moves = preferred.flatMap(({ what, port }, i) => {
    const to = ports[i] ?? port;
    return to === port ? [] : [{ what, from: port, to }];
  });
  const seats = seatsOf(options);
  const nodes = seats.map(({ id, ...seat }, i) => {
    const first = NAME_SERVER_COUNT + 3 * i;
    const remoting = at(NAME_SERVER_COUNT + 3 * seats.length + i);
    const dir = join(options.directory, id);
    const [grpc, raft, http] = [at(first), at(first + 1), at(first + 2)];
    return { id, grpc, raft, http, remoting, dir, ...seat };
  });
  return { nodes, nameServers: [at(0), at(1)], moves };
}

type Seat = Pick<DevNodeRecord, 'id' | 'group' | 'region'>;

/** n1, n2 and so on, then the standbys s1, s2 and so on. */
function seatsOf({ nodeCount, groupCount, standbyCount = 0 }: PlanOptions): readonly Seat[] {
  const seats = (prefix: string, count: number, region: 'main' | 'standby') =>
    Array.from({ length: count * groupCount }, (_, i) => ({
      id: `${prefix}${i + 1}`,
      ...(groupCount > 1 && { group: GROUP_IDS[Math.floor(i / count)]! }),
      ...(standbyCount > 0 && { region }),
    }));
  return [...seats('n', nodeCount, 'main'), ...seats('s', standbyCount, 'standby')];
}

export function isFounder({ region }: DevNodeRecord): boolean {
  return region !== 'standby';
}

export function brokerArgs(
  plan: DevPlan,
  node: DevNodeRecord,
  { segmentSizeBytes, autoCreateTopics }: { segmentSizeBytes: number; autoCreateTopics: boolean },
): readonly string[] {
  const own = plan.nodes.filter(({ group }) => group === node.group).filter(isFounder);
  const origin = isFounder(node)
    ? ['--members', own.map(({ id, raft }) => `${id}=${raft}`).join(',')]
    : ['--join', own.map(({ raft }) => raft).join(',')];
  return [
    '--node-id',
    node.id,
    '--cluster-id',
    CLUSTER_ID,
    '--group-id',
    node.group ?? GROUP_IDS[0],
    ...origin,
    ...(node.region === undefined ? [] : ['--region', node.region]),
    '--dir',
    node.dir,
    '--grpc',
    node.grpc,
    '--raft',
    node.raft,
    '--http',
    node.http,
    ...(node.remoting === undefined ? [] : ['--remoting', node.remoting]),
    '--namesrv',
    plan.nameServers.join(','),
    '--segment-size-bytes',
    String(segmentSizeBytes),
    ...(autoCreateTopics ? ['--auto-create-topics'] : []),
    '--supervised',
  ];
}

/** The path as a user would type it in the directory `from`. */
export function shownDirectory(directory: string, from: string): string {
  const path = relative(from, directory);
  if (path === '') return '.';
  return path.startsWith('..') || isAbsolute(path) ? directory : `./${path}`;
}

interface PreferredPort {
  readonly what: string;
  readonly port: number;
}

function preferredPorts(options: PlanOptions): readonly PreferredPort[] {
  const { basePort, record } = options;
  const kept = basePort === null ? record : null;
  const names = Array.from({ length: NAME_SERVER_COUNT }, (_, i) => ({
    what: `name server ${i + 1}`,
    port: portOf(kept?.nameServers[i]) ?? (basePort ?? WELL_KNOWN.nameServer) + i,
  }));
  const ids = seatsOf(options).map(({ id }) => id);
  const nodes = ids.flatMap((id, i) => {
    const old = kept?.nodes.find((node) => node.id === id);
    const base = basePort === null ? null : basePort + NAME_SERVER_COUNT + 3 * i;
    return [
      { what: `${id} gRPC`, port: portOf(old?.grpc) ?? base ?? WELL_KNOWN.grpc + i },
      {
        what: `${id} raft`,
        port:
          portOf(old?.raft) ?? (base === null ? WELL_KNOWN.raft + RAFT_PORT_STEP * i : base + 1),
      },
      {
        what: `${id} http`,
        port: portOf(old?.http) ?? (base === null ? WELL_KNOWN.http + i : base + 2),
      },
    ];
  });
  // The classic ports come last, so that they do not shift the ports that follow from a base port.
  const remoting = ids.map((id, i) => {
    const old = kept?.nodes.find((node) => node.id === id);
    const base = basePort === null ? null : basePort + NAME_SERVER_COUNT + 3 * ids.length + i;
    const port = portOf(old?.remoting) ?? base ?? WELL_KNOWN.remoting + RAFT_PORT_STEP * i;
    return { what: `${id} remoting`, port };
  });
  return [...names, ...nodes, ...remoting];
}

function portOf(address: string | undefined): number | null {
  const port = Number(/:(\d{1,5})$/.exec(address ?? '')?.[1] ?? 0);
  return port >= 1 && port <= PORT_MAX ? port : null;
}
