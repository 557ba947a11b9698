/** The state of a cluster by machine, for `status`, `check` and the page. */
import { machineOf } from '../base/machine.ts';
import type { MembersReport } from '../protocol/admin/admin-report.ts';
import type { RoomReport } from '../protocol/broker-api.ts';
import type { ClusterStatus, GroupStatus } from './cluster-status.ts';
import { type MachineSize, stoppedByLoss } from './machine-risks.ts';
import { leaderOf, type NodeState, shownState } from './node-state.ts';

/** Node ids are unique only within a broker group. */
export interface PlacedNode {
  readonly group: string;
  readonly nodeId: string;
}

export interface MachineNode extends PlacedNode {
  readonly state: NodeState;
  readonly isLeader: boolean;
  readonly isDrained: boolean;
}

export interface MachineDisk {
  readonly room: RoomReport;
  readonly nodes: readonly PlacedNode[];
}

export interface MachineStatus {
  readonly machine: string;
  readonly nodes: readonly MachineNode[];
  /** None of its nodes answers, although one has joined its broker group. */
  readonly isDown: boolean;
  /** The broker groups that would stop without it; null while any group cannot tell. */
  readonly stops: readonly string[] | null;
  /** null if no node has told it. */
  readonly size: MachineSize | null;
  /** The fullest first. */
  readonly disks: readonly MachineDisk[];
}

export interface Seen {
  readonly status: ClusterStatus;
  /** In the order of the broker groups. */
  readonly reports: readonly (MembersReport | null)[];
  readonly machines: readonly MachineStatus[];
}

/**
 * @param reports the leaders' reports of their members, in the order of `groups`; null where there is none
 * @returns no machine if that would add nothing: all nodes are on one, or one broker group has a machine for each node
 */
export function machinesOf(
  groups: readonly GroupStatus[],
  reports: readonly (MembersReport | null)[],
): readonly MachineStatus[] {
  const all = groups.flatMap((group, at) => nodesOf(group, reports[at] ?? null));
  const names = [...new Set(all.map(({ machine }) => machine))].sort(byNumbers);
  if (names.length < 2 || (groups.length === 1 && names.length === all.length)) return [];
  const known = reports.flatMap((report) => (report?.isFromLeader ? report : []));
  const stopped = known.length === groups.length ? stoppedByLoss(known) : null;
  return names.map((machine) => {
    const own = all.filter((each) => each.machine === machine);
    return {
      machine,
      nodes: own.map(({ node }) => node),
      isDown:
        own.every(({ node }) => node.state === 'unreachable') &&
        own.some(({ isJoining }) => !isJoining),
      stops: stopped && (stopped.get(machine) ?? []),
      size: own.find(({ report }) => report?.machine)?.report?.machine ?? null,
      disks: disksOf(own),
    };
  });
}

/** The argument of `lossPhrase`; null if it is unknown. */
export function lossesOf(machines: readonly MachineStatus[]) {
  if (machines.length === 0 || machines.some(({ stops }) => stops === null)) return null;
  const running = machines.filter(({ isDown }) => !isDown);
  return new Map(running.map(({ machine, stops }) => [machine, stops ?? []]));
}

/** The nodes whose trouble is that of their machine or disk, and so is reported once for all of them. */
export function explainedNodes(machines: readonly MachineStatus[]): readonly PlacedNode[] {
  return machines.flatMap(({ isDown, nodes }) =>
    nodes.filter(({ state }) => isDown || state === 'disk full'),
  );
}

export function hasNode(nodes: readonly PlacedNode[], group: string, nodeId: string | null) {
  return nodes.some((each) => each.group === group && each.nodeId === nodeId);
}

function nodesOf(status: GroupStatus, members: MembersReport | null) {
  const leader = leaderOf(status);
  return status.nodes.flatMap((each) => {
    const { nodeId, report } = each;
    const member = members?.members.find((one) => one.nodeId === nodeId);
    const machine = machineOf(member?.raftAddress ?? each.raft);
    // Name servers remember a removed node for a while.
    if (machine === '' || members?.removed.some((id) => id === nodeId)) return [];
    const node = {
      group: status.group,
      nodeId,
      state: shownState(each, leader),
      isLeader: nodeId === status.leader,
      isDrained: member?.isDrained === true,
    };
    return { machine, node, report, isJoining: member?.isJoining === true };
  });
}

function disksOf(all: ReturnType<typeof nodesOf>): readonly MachineDisk[] {
  const disks = new Map<string, MachineDisk>();
  for (const { node, report } of all) {
    const room = report?.disk.room ?? null;
    if (room === null) continue;
    const { group, nodeId } = node;
    const name = room.device ?? `${group} ${nodeId}`;
    const disk = disks.get(name) ?? { room, nodes: [] };
    // Nodes sample at different moments, so the worst level counts.
    const worse = room.level === 'full' ? room : disk.room;
    disks.set(name, { room: worse, nodes: [...disk.nodes, { group, nodeId }] });
  }
  const spareBytes = ({ room }: MachineDisk) => room.freeBytes - room.reserveBytes;
  return [...disks.values()].sort((a, b) => spareBytes(a) - spareBytes(b));
}

function byNumbers(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}
