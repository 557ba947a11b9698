/** The machines of a cluster as text and as JSON. */
import { lossPhrase } from '../../../client/machine-risks.ts';
import { lossesOf, type MachineStatus } from '../../../client/machines.ts';
import { sizeText } from '../../output/log-words.ts';
import {
  type Cell,
  cell,
  fittingTable,
  leftColumns,
  type Paint,
  printable,
  rightColumns,
  wrap,
} from '../../output/text.ts';

const COLUMNS = [
  ...leftColumns('machine'),
  ...rightColumns('brokers', 'leaders', 'cores', 'memory', 'disk free'),
  ...leftColumns('state'),
];
/** Above this, only machines with something to report are listed. */
const MACHINES_LISTED_MAX = 6;

export function machineLines(machines: readonly MachineStatus[], columns: number, paint: Paint) {
  const shown = machines.filter(
    (each) => machines.length <= MACHINES_LISTED_MAX || stateOf(each).style !== 'good',
  );
  const omissions = { dispensable: ['memory', 'cores'] };
  const table = fittingTable(COLUMNS, shown.map(rowOf), omissions, columns, paint);
  const restCount = machines.length - shown.length;
  const rest = `  ${restCount}${shown.length === 0 ? '' : ' other'} machines are ready`;
  return [...(shown.length === 0 ? [] : table), ...(restCount === 0 ? [] : [rest])];
}

/** Which machine's loss is survived; no line if that is unknown. */
export function lossLines(machines: readonly MachineStatus[], columns: number, paint: Paint) {
  const losses = lossesOf(machines);
  if (losses === null) return [];
  const style = [...losses.values()].some((groups) => groups.length > 0) ? 'accent' : 'good';
  return wrap(printable(lossPhrase(losses).message), columns).map((line) => paint(line, style));
}

function rowOf(status: MachineStatus): readonly Cell[] {
  const { disks, machine, nodes, size } = status;
  const room = disks[0]?.room;
  return [
    cell(printable(machine)),
    cell(nodes.length),
    cell(nodes.filter(({ isLeader }) => isLeader).length),
    cell(size?.coreCount ?? '-'),
    cell(size === null ? '-' : sizeText(size.memoryBytes)),
    room === undefined
      ? cell('-')
      : cell(sizeText(room.freeBytes), room.level === 'ok' ? 'plain' : 'bad'),
    stateOf(status),
  ];
}

function stateOf({ disks, isDown, nodes }: MachineStatus): Cell {
  if (isDown) return cell('DOWN', 'bad');
  if (disks.some(({ room }) => room.level === 'full')) return cell('disk full', 'bad');
  const unreadyCount = nodes.filter(({ state }) => state !== 'ready').length;
  if (unreadyCount > 0) return cell(`${unreadyCount} not ready`, 'bad');
  const drainedCount = nodes.filter(({ isDrained }) => isDrained).length;
  if (drainedCount === 0) return cell('ready', 'good');
  return cell(drainedCount === nodes.length ? 'drained' : `${drainedCount} drained`, 'accent');
}

export function machineJson({ disks, isDown, machine, nodes, size, stops }: MachineStatus): object {
  return {
    machine,
    isDown,
    stops,
    coreCount: size?.coreCount ?? null,
    memoryBytes: size === null ? null : String(size.memoryBytes),
    nodes: nodes.map(({ group, nodeId }) => ({ group, id: nodeId })),
    disks: disks.map(({ room, nodes: users }) => ({
      level: room.level,
      freeBytes: String(room.freeBytes),
      nodes: users.map(({ group, nodeId }) => ({ group, id: nodeId })),
    })),
  };
}
