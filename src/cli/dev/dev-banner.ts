/** The output of `mq-raft dev`: an overview of the cluster, its guarantees, and commands to try. */
import type { ClusterStatus, GroupStatus, MemberStatus } from '../../client/cluster-status.ts';
import { lagOf, stateOf } from '../../client/node-state.ts';
import type { DevNodeRecord } from '../invocation/dev-record.ts';
import { jsonLine } from '../output/json.ts';
import {
  type Cell,
  type Column,
  cell,
  durationText,
  fittingTable,
  type Paint,
  wrap,
} from '../output/text.ts';

export interface DevNode extends DevNodeRecord {
  readonly pid: number;
  /** Measured by the node at startup; null if not reported. */
  readonly syncMsP99: number | null;
}

export interface DevView {
  readonly version: { readonly mqRaft: string; readonly node: string };
  /** What the user types to start this program: for hints that can be copied. */
  readonly program: string;
  /** The directory as the user wrote it. */
  readonly directory: string;
  /** Commands in this directory find the cluster by themselves. */
  readonly isDefaultDirectory: boolean;
  readonly nodes: readonly DevNode[];
  readonly nameServers: readonly { readonly pid: number; readonly address: string }[];
  readonly autoCreateTopics: boolean;
  readonly status: ClusterStatus;
}

/** Minimum width at which hosts are shown beside the ports. */
const WIDE_COLUMNS = 100;
const LABEL_WIDTH = 12;
const DOT = '  ·  ';

export function devBanner(view: DevView, columns: number, paint: Paint): string {
  const { version, directory, nodes, program } = view;
  const name = `mq-raft ${version.mqRaft}`;
  const rest = [`Node ${version.node}`, `data ${directory}`];
  const isLong = [name, ...rest].join(DOT).length > columns;
  const title = [paint(name, 'bold'), ...rest].join(isLong ? '\n' : DOT);
  const elsewhere = view.isDefaultDirectory ? '' : ` --dir ${directory}`;
  const heading = paint('Try, in another terminal:', 'bold');
  const lines = [
    title,
    '',
    ...nodeTable(view, columns, paint),
    '',
    ...facts(view, columns, paint),
    '',
    heading,
    ...tries(view),
    '',
    ...wrap(
      `Press Ctrl-C to stop. Data is kept; \`${program} dev${elsewhere} --wipe\` starts over.`,
      columns,
    ),
  ];
  if (nodes.length === 1)
    lines.push(`One node: no replicas. \`${program} dev --dir ./other\` starts three nodes.`);
  return `${lines.join('\n')}\n`;
}

const GROUP_COLUMN: Column = { title: 'broker group', align: 'left' };
const REGION_COLUMN: Column = { title: 'region', align: 'left' };

function nodeTable(view: DevView, width: number, paint: Paint): readonly string[] {
  const isWide = width >= WIDE_COLUMNS;
  const shown = (address: string): string => (isWide ? address : portOf(address));
  const align = isWide ? 'left' : 'right';
  const columns: readonly Column[] = [
    ...(view.nodes[0]?.group === undefined ? [] : [GROUP_COLUMN]),
    { title: 'node', align: 'left' },
    ...(view.nodes[0]?.region === undefined ? [] : [REGION_COLUMN]),
    { title: 'role', align: 'left' },
    { title: 'pid', align: 'right' },
    { title: 'gRPC', align },
    { title: 'raft', align },
    { title: 'http', align },
    { title: 'fsync p99', align: 'right' },
    { title: 'state', align: 'left' },
  ];
  const rows = view.nodes.map((node): readonly Cell[] => {
    const group = groupOf(view.status, node.id);
    const member = group && memberOf(group, node.id);
    const { syncMsP99: p99 } = node;
    const state = member === null ? 'unreachable' : stateOf(member, group && leaderReport(group));
    return [
      ...(node.group === undefined ? [] : [cell(node.group)]),
      cell(node.id),
      ...(node.region === undefined ? [] : [cell(node.region)]),
      roleCell(member),
      cell(node.pid),
      cell(shown(node.grpc)),
      cell(shown(node.raft)),
      cell(shown(node.http)),
      cell(p99 === null ? '-' : durationText(p99)),
      cell(state, state === 'ready' ? 'good' : 'bad'),
    ];
  });
  return fittingTable(columns, rows, { dispensable: ['fsync p99'] }, width, paint);
}

function facts(view: DevView, columns: number, paint: Paint): readonly string[] {
  const first = view.nodes[0];
  const { group, region } = leaderOf(view) ?? first ?? {};
  const voters = view.nodes.filter((node) => node.group === group && node.region === region);
  const topics = view.autoCreateTopics
    ? 'created by the first client that asks for them'
    : 'must be created before use';
  const rows: readonly (readonly [string, string])[] = [
    ['gRPC', `${first?.grpc}, endpoint of RocketMQ 5 clients; any node serves`],
    ['Remoting', `${first?.remoting}, found by RocketMQ 4 clients through a name server`],
    ['NameServer', view.nameServers.map(({ address }) => address).join(', ')],
    ['Page', `http://${first?.http}/, the same from every node`],
    ['Metrics', `http://${first?.http}/metrics, one for each node`],
    ['Topics', topics],
    ['Logs', `${view.directory}/logs`],
    ['Durability', promiseFor(voters.length)],
  ];
  return rows.flatMap(([label, text]) => {
    const wrapped = wrap(text, columns - LABEL_WIDTH - 2);
    return wrapped.map((line, i) => {
      const head = (i === 0 ? label : '').padEnd(LABEL_WIDTH);
      return `  ${paint(head, 'dim')}${line}`;
    });
  });
}

/** What SEND_OK means, for this number of nodes. */
function promiseFor(nodeCount: number): string {
  if (nodeCount === 1) {
    return 'a SEND_OK is on disk: it survives a crash and a power cut, not the loss of the disk';
  }
  const lost = (nodeCount - 1) / 2;
  const few = lost === 1 ? 'any 1 node' : `any ${lost} nodes`;
  return `a SEND_OK is on the disks of a majority: it survives the loss of ${few} and a power cut of all ${nodeCount}`;
}

function leaderOf({ nodes, status }: DevView): DevNode | undefined {
  return nodes.find(({ id }) => id === status.groups[0]?.leader);
}

function tries(view: DevView): readonly string[] {
  const addresses = view.nameServers.map(({ address }) => address).join(',');
  const leader = leaderOf(view);
  const commands = [
    ...(view.isDefaultDirectory ? [] : [`export MQ_RAFT_NAMESRV=${addresses}`]),
    `${view.program} topic create orders`,
    `${view.program} send orders "hello" --key A-1`,
    `${view.program} consume orders --group demo --max 1`,
    `${view.program} status`,
  ];
  if (leader?.region !== undefined) {
    const other = leader.region === 'main' ? 'standby' : 'main';
    commands.push(`${view.program} site switch-over --to ${other}`);
  }
  if (
    leader !== undefined &&
    view.nodes.filter(({ region }) => region === leader.region).length > 1
  ) {
    commands.push(`kill -9 ${leader.pid}    # the leader: watch another one take over`);
  }
  return commands.map((command) => `  ${command}`);
}

export function devJson(view: DevView): string {
  return jsonLine({
    kind: 'dev',
    nodes: view.nodes.map((node) => ({
      id: node.id,
      pid: node.pid,
      ...(node.group !== undefined && { group: node.group }),
      ...(node.region !== undefined && { region: node.region }),
      role: roleOf(view.status, node.id),
      grpc: node.grpc,
      remoting: node.remoting ?? null,
      raft: node.raft,
      http: node.http,
      dir: node.dir,
    })),
    namesrv: view.nameServers,
    grpcEndpoints: view.nodes[0]?.grpc ?? null,
  });
}

/** One line per change between the two states. */
export function statusChanges(before: ClusterStatus, after: ClusterStatus): readonly string[] {
  return after.groups.flatMap((group, at) => {
    const old = before.groups[at];
    return old === undefined ? [] : groupChanges(old, group);
  });
}

function groupChanges(before: GroupStatus, after: GroupStatus): readonly string[] {
  const lines: string[] = [];
  const [was, is] = [before.leader, after.leader];
  const term = leaderReport(after)?.term;
  if (is === null && was !== null) lines.push(`no leader (it was ${was}): electing`);
  if (is !== null && is !== was) {
    lines.push(`${is} is LEADER of term ${term}${was === null ? '' : ` (it was ${was})`}`);
  }
  if (is !== null && is === was && term !== leaderReport(before)?.term) {
    lines.push(`${is} is LEADER again, of term ${term}`);
  }
  for (const node of after.nodes) {
    const old = memberOf(before, node.nodeId);
    if (old === null) continue;
    const [stateBefore, state] = [
      stateOf(old, leaderReport(before)),
      stateOf(node, leaderReport(after)),
    ];
    const isNews = state !== stateBefore && state !== 'no leader' && stateBefore !== 'no leader';
    if (isNews) lines.push(`${node.nodeId} is ${state}${behindText(node, after)}`);
  }
  return lines;
}

function behindText({ report }: MemberStatus, group: GroupStatus): string {
  const lag = lagOf(report, leaderReport(group)) ?? 0;
  return lag > 0 ? `, ${lag} entries behind` : '';
}

/** Node ids of a local cluster are unique across its broker groups. */
function groupOf({ groups }: ClusterStatus, nodeId: string): GroupStatus | null {
  return groups.find((group) => memberOf(group, nodeId) !== null) ?? null;
}

function memberOf({ nodes }: GroupStatus, nodeId: string): MemberStatus | null {
  return nodes.find((node) => node.nodeId === nodeId) ?? null;
}

function leaderReport(group: GroupStatus) {
  return group.leader === null ? null : (memberOf(group, group.leader)?.report ?? null);
}

function roleOf(status: ClusterStatus, nodeId: string) {
  const group = groupOf(status, nodeId);
  return (group && memberOf(group, nodeId))?.report?.role ?? null;
}

function roleCell(member: MemberStatus | null): Cell {
  const role = member?.report?.role;
  if (role === undefined) return cell('-', 'dim');
  return role === 'leader' ? cell('LEADER', 'bold') : cell(role);
}

function portOf(address: string): string {
  return address.slice(address.lastIndexOf(':') + 1);
}
