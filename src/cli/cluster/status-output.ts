/** The state of a cluster as text and as JSON. */

import { type TaskReport, taskText } from '../../base/task-progress.ts';
import { isJoining } from '../../client/cluster-checks.ts';
import type { ClusterStatus, GroupStatus, MemberStatus } from '../../client/cluster-status.ts';
import { NO_NODE_REGISTERED } from '../../client/every-node.ts';
import { failuresSurvived } from '../../client/failures-survived.ts';
import type { Seen } from '../../client/machines.ts';
import { lagOf, leaderOf, type NodeState, shownState, stateOf } from '../../client/node-state.ts';
import { sitesStatusOf } from '../../client/sites-status.ts';
import type { MembersReport } from '../../protocol/admin/admin-report.ts';
import { archivePhrase } from '../../protocol/admin/archive-phrase.ts';
import type {
  CertificateReport,
  CheckpointReport,
  LogReport,
  NodeReport,
  RoomReport,
  ScrubReport,
} from '../../protocol/broker-api.ts';
import { type ArchiveLag, isArchiveBehind } from '../../protocol/requests/archive.ts';
import { type Requirement, securityText } from '../../protocol/requests/security.ts';
import { configState, membersHeadline } from '../member/members-output.ts';
import { jsonLine } from '../output/json.ts';
import { labelled } from '../output/log-words.ts';
import { sitesJson, sitesLines } from '../output/sites-output.ts';
import {
  type Cell,
  type Column,
  cell,
  durationText,
  fittingTable,
  type Paint,
  plural,
  printable,
} from '../output/text.ts';
import { lossLines, machineJson, machineLines } from './machines/machines-output.ts';
import { standbyJson, standbyLines } from './standby-output.ts';

export function isHealthy({ groups }: ClusterStatus): boolean {
  return groups.every((group) => group.leader !== null && !sitesStatusOf(group)?.stall);
}

/** If no node answers, the state is unknown rather than unhealthy. */
export function isReachable({ groups }: ClusterStatus): boolean {
  return groups.some(({ nodes }) => nodes.some(({ report }) => report !== null));
}

const COLUMNS: readonly Column[] = [
  { title: 'node', align: 'left' },
  { title: 'role', align: 'left' },
  { title: 'term', align: 'right' },
  { title: 'last', align: 'right' },
  { title: 'durable', align: 'right' },
  { title: 'commit', align: 'right' },
  { title: 'applied', align: 'right' },
  { title: 'lag', align: 'right' },
  { title: 'fsync p99', align: 'right' },
  { title: 'state', align: 'left' },
];
const HISTORY_LABEL_AT = 10;
const SCRUB_LABEL_AT = 9;
const REQUIRES_LABEL_AT = 12;
const DISPENSABLE = ['fsync p99'];

export function statusText(
  { status: { groups, nameServers }, reports, machines }: Seen,
  columns: number,
  paint: Paint,
): string {
  const lines = groups.flatMap((group, at) => [
    ...groupLines(group, reports[at] ?? null, columns, paint),
    '',
  ]);
  if (machines.length > 0) {
    lines.push(
      ...machineLines(machines, columns, paint),
      ...lossLines(machines, columns, paint),
      '',
    );
  }
  lines.push(...nameServerLines(nameServers, paint));
  return `${lines.join('\n').trimEnd()}\n`;
}

export function nameServerLines(all: ClusterStatus['nameServers'], paint: Paint): string[] {
  const seen = all.map(
    ({ address, isReachable }) =>
      `${address} ${isReachable ? paint('ok', 'good') : paint('no answer', 'bad')}`,
  );
  return seen.length === 0 ? [] : [`name servers  ${seen.join(', ')}`];
}

export function drainedOf(members: MembersReport | null): readonly string[] {
  return members?.members.flatMap(({ isDrained, nodeId }) => (isDrained ? nodeId : [])) ?? [];
}

/** What stands below the table of a broker group's nodes. */
export function remarkLines(group: GroupStatus, columns: number, paint: Paint): readonly string[] {
  const parkedCount = leaderOf(group)?.transactions?.parkedCount ?? 0;
  return [
    ...group.nodes.flatMap(activityLines),
    ...group.nodes.flatMap((node) => integrityLines(node, paint)),
    ...(parkedCount > 0 ? [paint(`  ${parkedText(parkedCount)}`, 'bad')] : []),
    ...exposureLines(group),
    ...historyLines(group, columns).map((line) => paint(line, 'bad')),
  ];
}

function groupLines(
  group: GroupStatus,
  members: MembersReport | null,
  columns: number,
  paint: Paint,
): readonly string[] {
  const leader = leaderOf(group);
  const drained = drainedOf(members);
  const rows = group.nodes.map((node) => rowOf(node, leader, drained.includes(node.nodeId)));
  const who =
    leader === null
      ? paint('no leader: nothing can be sent or received', 'bad')
      : `leader ${leader.nodeId} in term ${leader.term}`;
  const errors = [
    ...drained.map((nodeId) => `  ${nodeId}: drained, until: mq-raft undrain ${nodeId}`),
    ...remarkLines(group, columns, paint),
  ];
  const title =
    group.group === '' ? 'broker group unknown' : `broker group ${group.group} of ${group.cluster}`;
  if (rows.length === 0) return [`${title}, ${paint(NO_NODE_REGISTERED, 'bad')}`];
  if (isJoining(group))
    return [
      `${title}, ${paint('joining the cluster', 'accent')}: it serves once all its nodes run`,
    ];
  const table = fittingTable(COLUMNS, rows, { dispensable: DISPENSABLE }, columns, paint);
  const hasMembers = leader !== null && members?.isFromLeader === true;
  const head = hasMembers ? membersHeadline(members, columns, paint) : [`${title}, ${who}`];
  const sites = sitesStatusOf(group);
  return [
    ...head,
    '',
    ...table,
    ...(sites === null ? [] : ['', ...sitesLines(sites, group.group, columns, paint)]),
    ...standbyLines(leader?.standby, columns, paint),
    ...archiveLines(leader?.archive, columns, paint),
    ...scrubLines(group, columns),
    ...requiredLines(group, columns),
    ...(errors.length > 0 ? ['', ...errors] : []),
  ];
}

/** Why a node does not answer, and its long tasks. */
function activityLines(node: MemberStatus): readonly string[] {
  const { nodeId, report, why, tasks = [] } = node;
  // For a starting node, the reason already names the task.
  const isRepeated = tasks.length > 0 && stateOf(node, null) === 'starting';
  const reasons = report === null && !isRepeated ? [why] : [];
  return [...reasons, ...tasks.map(taskText)].map((line) => `  ${nodeId}: ${line}`);
}

/** The newest requirement that any node reports. */
function requiredOf({ nodes }: GroupStatus): Requirement | null {
  const known = nodes.flatMap(({ report }) => report?.security?.required ?? []);
  return known.toSorted((a, b) => b.version - a.version)[0] ?? null;
}

function requiredLines(group: GroupStatus, columns: number): readonly string[] {
  const required = requiredOf(group);
  if (required === null) return [];
  const text = securityText(required) + (required.version === 0 ? ' (not in the log yet)' : '');
  return ['', ...labelled('  requires', text, REQUIRES_LABEL_AT, columns)];
}

/** Scrub progress of each node; empty if scrubbing is off everywhere. */
function scrubLines({ nodes }: GroupStatus, columns: number): readonly string[] {
  const parts = nodes.flatMap(({ nodeId, report }) =>
    report?.scrub == null ? [] : [`${nodeId} ${scrubText(report.scrub)}`],
  );
  if (parts.length === 0) return [];
  return ['', ...labelled('  scrub', parts.join(', '), SCRUB_LABEL_AT, columns)];
}

function scrubText({ passCount, passDoneBytes, passTotalBytes }: ScrubReport): string {
  if (passDoneBytes >= passTotalBytes)
    return passCount === 0 ? 'nothing to read yet' : `pass ${passCount} done`;
  return `${Math.floor((100 * passDoneBytes) / passTotalBytes)} % of pass ${passCount + 1}`;
}

function parkedText(count: number): string {
  return `${plural(count, 'transaction')} without a decision: mq-raft transaction list --parked`;
}

function archiveLines(
  lag: ArchiveLag | undefined,
  columns: number,
  paint: Paint,
): readonly string[] {
  if (lag === undefined) return [];
  const lines = labelled(
    '  archive',
    printable(archivePhrase(lag).message),
    '  archive  '.length,
    columns,
  );
  return ['', ...lines.map((line) => paint(line, isArchiveBehind(lag) ? 'bad' : 'plain'))];
}

function historyLines({ nodes }: GroupStatus, columns: number): readonly string[] {
  const reports = nodes.flatMap(({ report }) => report ?? []);
  const [newest] = reports.toSorted((a, b) => b.appliedIndex - a.appliedIndex);
  const conflicts = new Set(reports.flatMap(({ nameConflict }) => nameConflict?.sentence ?? []));
  const paused = newest?.paused === undefined ? [] : [`${newest.paused}, until: mq-raft resume`];
  return [
    ...[...conflicts].flatMap((text) => labelled('  name', text, HISTORY_LABEL_AT, columns)),
    // Not wrapped, because it ends with a command.
    ...reports.flatMap(({ nodeId, abstention }) =>
      abstention === undefined ? [] : `  ${nodeId}: ${printable(abstention)}`,
    ),
    ...paused.flatMap((text) => labelled('  paused', text, HISTORY_LABEL_AT, columns)),
  ];
}

/** Nodes with the same warning share a line. */
function exposureLines({ nodes }: GroupStatus): readonly string[] {
  const byMessage = new Map<string, string[]>();
  for (const { nodeId, report } of nodes) {
    const message = report?.exposure;
    if (message === undefined) continue;
    byMessage.set(message, [...(byMessage.get(message) ?? []), nodeId]);
  }
  return [...byMessage].map(([message, ids]) => `  ${ids.join(', ')}: ${message}`);
}

/** Integrity problems that a node currently reports. */
function integrityLines({ nodeId, report }: MemberStatus, paint: Paint): readonly string[] {
  if (report === null) return [];
  const { scrub, repair, checkpoints, certificate } = report;
  const found = [repair?.damage ?? scrub?.damage ?? null, checkpoints.divergence];
  const late = 'scrubbing the log takes longer than the scrub period: raise scrub-rate-bytes';
  const lines = [
    ...found,
    scrub?.isLate === true ? late : null,
    endText(certificate ?? null),
    certificate?.problem ?? null,
  ];
  const bad = lines.flatMap((line) =>
    line === null ? [] : [paint(`  ${nodeId}: ${line}`, 'bad')],
  );
  if (repair?.lastRestored == null) return bad;
  const count = plural(repair.restoredCount, 'place');
  return [...bad, `  ${nodeId}: ${count} of its log repaired, last ${repair.lastRestored}`];
}

function endText(certificate: CertificateReport | null): string | null {
  if (certificate?.isEnding !== true) return null;
  const day = isoTime(certificate).slice(0, 10);
  return certificate.authority === undefined
    ? `its TLS certificate expires on ${day}: renew the file of tls-cert`
    : `the authority "${certificate.authority}" of its TLS certificate expires on ${day}: renew it in tls-cert or tls-ca`;
}

function isoTime({ expiresAtMs }: CertificateReport): string {
  return new Date(expiresAtMs).toISOString();
}

function rowOf(node: MemberStatus, leader: NodeReport | null, isDrained: boolean): readonly Cell[] {
  const { report } = node;
  const state = shownState(node, leader);
  const stateCell =
    state === 'ready' && isDrained
      ? cell('drained', 'accent')
      : cell(stateText(state, report), state === 'ready' ? 'good' : 'bad');
  if (report === null) {
    return [cell(node.nodeId), ...Array.from({ length: 8 }, () => cell('-', 'dim')), stateCell];
  }
  const p99 = report.disk.syncMsP99;
  return [
    cell(node.nodeId),
    report.role === 'leader'
      ? cell('LEADER', 'bold')
      : cell(standsBy(report) ? 'standby' : report.role),
    cell(report.term),
    cell(report.lastIndex),
    cell(report.durableIndex),
    cell(report.commitIndex),
    cell(report.appliedIndex),
    cell(lagOf(report, leader) ?? '-'),
    cell(p99 === null ? '-' : durationText(p99)),
    stateCell,
  ];
}

function standsBy({ nodeId, sites }: NodeReport): boolean {
  return sites?.members.some((member) => member.nodeId === nodeId && member.isStandby) === true;
}

function stateText(state: NodeState, report: NodeReport | null): string {
  const install = report?.log?.install ?? null;
  if (state !== 'installing snapshot' || install === null) return state;
  if (install.phase === 'receiving') return `${state} ${install.percent} %`;
  return install.phase === 'missing' ? 'needs a snapshot' : `${state}, ${install.phase}`;
}

export function statusJson({ status: { groups, nameServers }, reports, machines }: Seen): string {
  return jsonLine({
    kind: 'status',
    groups: groups.map((group, at) => {
      const [leader, members] = [leaderOf(group), reports[at] ?? null];
      return {
        cluster: group.cluster,
        group: group.group,
        leader: group.leader,
        term: leader === null ? null : String(leader.term),
        config: members === null ? null : configJson(members),
        required: requiredOf(group),
        sites: sitesJson(sitesStatusOf(group)),
        standby: standbyJson(leader?.standby),
        archive: leader?.archive ?? null,
        nodes: group.nodes.map((node) => ({
          ...nodeJson(node, leader),
          isDrained: members && drainedOf(members).includes(node.nodeId),
        })),
      };
    }),
    machines: machines.map(machineJson),
    nameServers: nameServers.map(({ address, isReachable }) => ({
      address,
      reachable: isReachable,
    })),
  });
}

function configJson(members: MembersReport): object {
  return {
    index: String(members.configIndex),
    state: configState(members),
    voters: members.voters,
    survives: failuresSurvived(members),
  };
}

function nodeJson(node: MemberStatus, leader: NodeReport | null): object {
  const { report, raft, grpc, http } = node;
  const tasks = (node.tasks ?? []).map(taskJson);
  const base = { id: node.nodeId, state: shownState(node, leader), raft, grpc, http, tasks };
  if (report === null) return { ...base, why: node.why };
  const lag = lagOf(report, leader);
  return {
    ...base,
    role: report.role,
    serving: report.serving,
    storeUuid: report.storeUuid,
    term: String(report.term),
    lastIndex: String(report.lastIndex),
    durableIndex: String(report.durableIndex),
    commitIndex: String(report.commitIndex),
    appliedIndex: String(report.appliedIndex),
    lag: lag === null ? null : String(lag),
    fsyncP50Ms: report.disk.syncMsP50,
    fsyncP99Ms: report.disk.syncMsP99,
    disk: report.disk.room === null ? null : roomJson(report.disk.room),
    log: report.log && logJson(report.log),
    scrub: report.scrub,
    ...(report.repair !== undefined && { repair: report.repair }),
    checkpoints: checkpointsJson(report.checkpoints),
    transactions: report.transactions ?? null,
    exposure: report.exposure ?? null,
    security: report.security ?? null,
    paused: report.paused ?? null,
    nameConflict: report.nameConflict ?? null,
    ...(report.abstention !== undefined && { abstention: report.abstention }),
    certificate: report.certificate ? { expiresAt: isoTime(report.certificate) } : null,
  };
}

function taskJson({ kind, unit, done, total, perSecond, remainingMs }: TaskReport): object {
  const counts = { done: String(done), total: total === null ? null : String(total) };
  return { kind, unit, ...counts, perSecond, remainingMs };
}

function checkpointsJson({ lastIndex, agreedIndex, divergence }: CheckpointReport): object {
  return {
    lastIndex: lastIndex === null ? null : String(lastIndex),
    agreedIndex: agreedIndex === null ? null : String(agreedIndex),
    divergence,
  };
}

function roomJson({ level, totalBytes, freeBytes, reserveBytes }: RoomReport): object {
  return {
    level,
    totalBytes: String(totalBytes),
    freeBytes: String(freeBytes),
    reserveBytes: String(reserveBytes),
  };
}

function logJson({ firstIndex, keptBytes, install }: LogReport): object {
  const index = install?.index ?? null;
  return {
    firstIndex: String(firstIndex),
    keptBytes: String(keptBytes),
    install: install && { ...install, index: index === null ? null : String(index) },
  };
}
