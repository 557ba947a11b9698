/** `status` of many broker groups on one screen: what is wrong, then a line for each machine and each group. */
import { isJoining, listed, machineChecks } from '../../client/cluster-checks.ts';
import type { GroupStatus } from '../../client/cluster-status.ts';
import { NO_NODE_REGISTERED } from '../../client/every-node.ts';
import { failuresSurvived } from '../../client/failures-survived.ts';
import {
  explainedNodes,
  hasNode,
  type MachineStatus,
  type PlacedNode,
  type Seen,
} from '../../client/machines.ts';
import { lagOf, leaderOf, shownState } from '../../client/node-state.ts';
import { sitesStatusOf } from '../../client/sites-status.ts';
import type { MembersReport } from '../../protocol/admin/admin-report.ts';
import { archivePhrase } from '../../protocol/admin/archive-phrase.ts';
import { isArchiveBehind } from '../../protocol/requests/archive.ts';
import { isRefusingSends } from '../../protocol/requests/standby.ts';
import { labelled } from '../output/log-words.ts';
import { siteErrorsOf } from '../output/sites-output.ts';
import {
  type Cell,
  cell,
  fittingTable,
  leftColumns,
  type Paint,
  plainPaint,
  plural,
  printable,
  rightColumns,
} from '../output/text.ts';
import { lossLines, machineLines } from './machines/machines-output.ts';
import { drainedOf, nameServerLines, remarkLines } from './status-output.ts';

/** Fewer broker groups fit a screen with all their nodes. */
export const SUMMARY_GROUPS_MIN = 3;
const REMARKS_MAX = 4;
const REMARK_AT = 2;

const COLUMNS = [
  ...leftColumns('broker group', 'leader'),
  ...rightColumns('term', 'commit', 'lag', 'ready', 'survives'),
  ...leftColumns('state'),
];

export function summaryText({ status, reports, machines }: Seen, columns: number, paint: Paint) {
  const { groups, nameServers } = status;
  const remarks = remarksOf(groups, machines);
  const restCount = remarks.length - REMARKS_MAX;
  const cluster = groups.find((group) => group.cluster !== '')?.cluster ?? 'unknown';
  const on = machines.length === 0 ? '' : ` on ${machines.length} machines`;
  const rows = groups.map((group, at) => rowOf(group, reports[at] ?? null));
  const lines = [
    `${paint(`cluster ${cluster}, ${groups.length} broker groups${on}`, 'bold')} (--nodes shows all)`,
    ...remarks
      .slice(0, REMARKS_MAX)
      .flatMap((text) => labelled('!', printable(text), REMARK_AT, columns))
      .map((line) => paint(line, 'bad')),
    ...(restCount > 0 ? [`  and ${restCount} more`] : []),
    ...lossLines(machines, columns, paint),
    ...(machines.length === 0 ? [] : ['', ...machineLines(machines, columns, paint)]),
    '',
    ...fittingTable(COLUMNS, rows, { dispensable: ['term', 'commit'] }, columns, paint),
    ...nameServerLines(nameServers, paint),
  ];
  return `${lines.join('\n')}\n`;
}

/** The worst first. Broker groups with the same remark share it. */
function remarksOf(groups: readonly GroupStatus[], machines: readonly MachineStatus[]) {
  const explained = explainedNodes(machines);
  const shared = (textsOf: (group: GroupStatus) => readonly string[]) => {
    const all = groups.map(textsOf);
    return [...new Set(all.flat())].map((text) => {
      const names = groups.filter((_, at) => all[at]?.includes(text)).map(({ group }) => group);
      return `${listed(names)}: ${text}`;
    });
  };
  return [
    ...shared(stoppagesOf),
    ...machineChecks(machines)
      .filter(({ verdict }) => verdict === 'failed')
      .map(({ observed }) => observed),
    ...shared((group) => troublesOf(group, explained)),
  ];
}

function stoppagesOf(group: GroupStatus): readonly string[] {
  if (group.nodes.length === 0) return [NO_NODE_REGISTERED];
  const leader = leaderOf(group);
  if (leader === null)
    return isJoining(group) ? [] : ['no leader: nothing can be sent or received'];
  const isRefusing = leader.standby !== undefined && isRefusingSends(leader.standby);
  return isRefusing ? ['sends are refused, because its standbys are too far behind'] : [];
}

function troublesOf(group: GroupStatus, explained: readonly PlacedNode[]): readonly string[] {
  if (isJoining(group)) return [];
  const [sites, archive] = [sitesStatusOf(group), leaderOf(group)?.archive];
  const nodes = group.nodes.filter(
    ({ nodeId, report }) => report !== null || !hasNode(explained, group.group, nodeId),
  );
  return [
    ...(sites === null ? [] : siteErrorsOf(sites, group.group).map(([, text]) => text)),
    ...(archive !== undefined && isArchiveBehind(archive)
      ? [`archive ${archivePhrase(archive).message}`]
      : []),
    ...remarkLines({ ...group, nodes }, Number.POSITIVE_INFINITY, plainPaint).map((line) =>
      line.trim().replace(/\s+/g, ' '),
    ),
  ];
}

function rowOf(group: GroupStatus, members: MembersReport | null): readonly Cell[] {
  const leader = leaderOf(group);
  const states = group.nodes.map((node) => shownState(node, leader));
  const lags = group.nodes.flatMap(({ report }) => lagOf(report, leader) ?? []);
  const survives = members && failuresSurvived(members);
  return [
    cell(group.group),
    cell(leader?.nodeId ?? '-'),
    cell(leader?.term ?? '-'),
    cell(leader?.commitIndex ?? '-'),
    cell(lags.length === 0 ? '-' : Math.max(...lags)),
    cell(`${states.filter((state) => state === 'ready').length}/${states.length}`),
    survives === null
      ? cell('-')
      : cell(plural(Math.max(0, survives), 'node'), survives > 0 ? 'plain' : 'bad'),
    stateCell(group, members),
  ];
}

function stateCell(group: GroupStatus, members: MembersReport | null): Cell {
  const leader = leaderOf(group);
  if (leader === null)
    return isJoining(group) ? cell('joining', 'accent') : cell('NO LEADER', 'bad');
  const unready = group.nodes.find((node) => shownState(node, leader) !== 'ready');
  if (unready !== undefined) return cell(`${unready.nodeId} ${shownState(unready, leader)}`, 'bad');
  const drained = drainedOf(members);
  const action = members?.lock?.action ?? (drained[0] && `${drained.join(', ')} drained`);
  return action === undefined ? cell('ready', 'good') : cell(printable(action), 'accent');
}
