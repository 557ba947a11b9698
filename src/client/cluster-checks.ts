/**
 * The one judgement of a cluster, which `check` and the page both show. Each broker group judges itself. This adds what
 * none of them can see, and makes one finding of a fault that many brokers report.
 */
import { sizeText } from '../base/size-text.ts';
import {
  type CheckId,
  type CheckVerdict,
  checkTexts,
  type Finding,
} from '../protocol/admin/admin-plan.ts';
import { allChecksOf, type CheckReport } from '../protocol/admin/admin-report.ts';
import { type Worded, worded } from '../protocol/failures/reasons.ts';
import type { GroupStatus, MemberStatus } from './cluster-status.ts';
import { lossPhrase, shortagePhrase } from './machine-risks.ts';
import { hasNode, lossesOf, type MachineStatus, type Seen } from './machines.ts';

const NAMES_LISTED_MAX = 3;
/** What a broker group reports about a node that does not answer. */
const OF_SILENCE: readonly CheckId[] = ['quorumMargin', 'membersAnswer'];

interface GroupCheck extends Finding {
  readonly group: string;
}

export interface Judgement {
  /** Every check, also those that passed. The next two are among them. */
  readonly findings: readonly Finding[];
  readonly ofMachines: readonly Finding[];
  readonly ofCluster: readonly Finding[];
}

/** @param reports by broker group; a group that did not answer has none */
export function judgeCluster(seen: Seen, reports: ReadonlyMap<string, CheckReport>): Judgement {
  const { machines, status } = seen;
  const checks = [...reports]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([group, report]) => allChecksOf(report).map((check) => ({ ...check, group })));
  const ofCluster = [
    ...silenceChecks(status.groups.filter(({ group }) => !reports.has(group))),
    ...nameServerChecks(seen, [...reports.values()]),
    ...status.groups.flatMap(({ group, nodes }) => nodes.flatMap((at) => copyChecks(group, at))),
    ...drainChecks(seen),
  ];
  // The nodes and disks of one broker group are among its own checks.
  const isOne = Math.max(status.groups.length, reports.size) === 1;
  const ofMachines = isOne ? lossCheck(machines) : machineChecks(machines, checks);
  const ofGroups = isOne ? checks : mergedChecks(machines, checks);
  return { findings: [...ofCluster, ...ofMachines, ...ofGroups], ofMachines, ofCluster };
}

/** A list of one, because most checks find nothing. */
function finding(
  id: CheckId,
  verdict: CheckVerdict,
  subject: string | null,
  [observed, limit, remedy]: readonly [Worded, Worded, Worded | null],
): Finding[] {
  return [{ id, verdict, subject, ...checkTexts({ observed, limit, remedy }) }];
}

/** A broker group that is joining refuses every user, and is no fault. */
function silenceChecks(silent: readonly GroupStatus[]): readonly Finding[] {
  const names = silent.filter((each) => !isJoining(each)).map(({ group }) => group);
  if (names.length === 0) return [];
  return finding('groupsAnswer', 'failed', listed(names), [
    worded('noLeaderAnswers'),
    worded('needsLeaders'),
    worded('startGroupNodes'),
  ]);
}

/** A new broker group refuses every user until it has copied them. */
export function isJoining({ leader, nodes }: GroupStatus): boolean {
  return leader === null && nodes.some(({ reason }) => reason?.code === 'noUsersYet');
}

/** The asker's own look-up is the fresher one. The brokers know the name servers that it was not given. */
function nameServerChecks({ status }: Seen, reports: readonly CheckReport[]): readonly Finding[] {
  const isReached = new Map<string, boolean>();
  for (const { health } of reports.flatMap(({ members }) => members))
    for (const at of health?.nameServers?.all ?? [])
      isReached.set(at.address, at.isReached || isReached.get(at.address) === true);
  for (const { address, isReachable } of status.nameServers) isReached.set(address, isReachable);
  const silent = [...isReached.keys()].filter((address) => !isReached.get(address)).sort();
  if (silent.length === 0) return [];
  const isAll = silent.length === isReached.size;
  return finding('nameServersAnswer', isAll ? 'failed' : 'warning', null, [
    worded(isAll ? 'noNameServerAnswers' : 'nameServersSilent', { addresses: listed(silent) }),
    worded('needsNameServers'),
    worded('startNameServers'),
  ]);
}

function copyChecks(group: string, { nodeId, report }: MemberStatus): readonly Finding[] {
  const found = report?.checkpoints.divergence ?? report?.repair?.damage ?? report?.scrub?.damage;
  if (found == null) return [];
  const observed = worded('copyUnsound', { nodeId, found });
  return finding('soundCopy', 'failed', group, [
    observed,
    worded('needsSoundCopies'),
    worded('mendCopy'),
  ]);
}

function drainChecks({ reports }: Seen): readonly Finding[] {
  const drained = reports.flatMap((report) =>
    (report?.members ?? []).flatMap(({ isDrained, nodeId }) =>
      isDrained ? { group: report?.groupId ?? '', nodeId } : [],
    ),
  );
  if (drained.length === 0) return [];
  return finding(
    'nobodyDrained',
    'warning',
    listed([...new Set(drained.map(({ group }) => group))]),
    [
      worded('nodesDrained', { nodeIds: listed(drained.map(({ nodeId }) => nodeId)) }),
      worded('needsNoDrain'),
      worded('undrainAfterwards'),
    ],
  );
}

/** @param checks those of the broker groups, which judge the free space too */
export function machineChecks(
  machines: readonly MachineStatus[],
  checks: readonly GroupCheck[] = [],
): readonly Finding[] {
  return [
    ...machines.filter(({ isDown }) => isDown).flatMap(downCheck),
    ...machines.flatMap((machine) => diskChecks(machine, checks)),
    ...lossCheck(machines),
    ...sizeChecks(machines),
  ];
}

function downCheck({ machine, nodes: { length: count } }: MachineStatus): Finding[] {
  return finding('machineAnswers', 'failed', machine, [
    count === 1
      ? worded('machineDownWithOne', { machine })
      : worded('machineDown', { machine, count }),
    worded('needsMachines'),
    worded('bringMachineBack', { machine }),
  ]);
}

function diskChecks({ disks, machine }: MachineStatus, checks: readonly GroupCheck[]): Finding[] {
  return disks.flatMap(({ nodes, room }) => {
    const short = checks.find(
      ({ id, verdict, group, subject }) =>
        id === 'diskRoom' && verdict !== 'ok' && hasNode(nodes, group, subject),
    );
    const isFull = room.level === 'full';
    if (!isFull && short === undefined) return [];
    const nodeIds = listed(nodes.map(({ nodeId }) => nodeId));
    const values = { machine, size: sizeText(room.freeBytes), nodeIds };
    return finding('diskRoom', 'failed', machine, [
      worded(isFull ? 'machineDiskFull' : 'machineDiskLow', values),
      isFull || !short
        ? worded('needsDiskReserve', { size: sizeText(room.reserveBytes) })
        : { message: short.limit, reason: short.limitReason },
      worded('enlargeDisk'),
    ]);
  });
}

/** While a machine is down, the lost margin is part of that finding. */
function lossCheck(machines: readonly MachineStatus[]): Finding[] {
  const losses = lossesOf(machines);
  if (losses === null || machines.some(({ isDown }) => isDown)) return [];
  const isSurvived = [...losses.values()].every((groups) => groups.length === 0);
  return finding('machineLoss', isSurvived ? 'ok' : 'warning', null, [
    lossPhrase(losses),
    worded('needsMachineSurvival'),
    isSurvived ? null : worded('spreadOverMachines'),
  ]);
}

/** Machines of one size share a finding. */
function sizeChecks(machines: readonly MachineStatus[]): readonly Finding[] {
  const shortages = machines.map(({ nodes, size }) => size && shortagePhrase(size, nodes.length));
  return [...new Map(shortages.map((each) => [each?.message, each])).values()].flatMap((short) => {
    if (short === null) return [];
    const alike = machines.filter((_, at) => shortages[at]?.message === short.message);
    return finding('machineSize', 'warning', listed(alike.map(({ machine }) => machine)), [
      short,
      worded('needsMachineSize'),
      worded('enlargeMachines'),
    ]);
  });
}

/** The checks of all broker groups, without those that `machineChecks` explains, and with like findings merged. */
function mergedChecks(
  machines: readonly MachineStatus[],
  checks: readonly GroupCheck[],
): readonly Finding[] {
  const alike = new Map<string, GroupCheck[]>();
  for (const check of checks) {
    if (check.verdict === 'ok' || isExplained(check, machines)) continue;
    const { id, verdict, observed } = check;
    const name = `${id} ${verdict} ${placeOf(check, machines)?.machine ?? observed}`;
    alike.set(name, [...(alike.get(name) ?? []), check]);
  }
  const merged = [...alike.values()].map((all): Finding => {
    const first = all[0]!; // never empty
    const groups = listed([...new Set(all.map(({ group }) => group))]);
    const machine = placeOf(first, machines)?.machine;
    if (all.length > 1 && machine !== undefined) {
      const { message: observed, reason: observedReason } = worded('moreLikewise', {
        nodeId: first.subject ?? '',
        observed: { message: first.observed, reason: first.observedReason },
        count: all.length - 1,
      });
      return { ...first, subject: machine, observed, observedReason };
    }
    return { ...first, subject: first.subject === null ? groups : `${first.subject} in ${groups}` };
  });
  return [...merged, ...checks.filter(({ verdict }) => verdict === 'ok')];
}

function placeOf({ group, subject }: GroupCheck, machines: readonly MachineStatus[]) {
  return machines.find(({ nodes }) => hasNode(nodes, group, subject));
}

function isExplained(check: GroupCheck, machines: readonly MachineStatus[]): boolean {
  const { group, id, subject } = check;
  if (id === 'diskRoom')
    return machines.some(({ disks }) => disks.some(({ nodes }) => hasNode(nodes, group, subject)));
  if (!OF_SILENCE.includes(id)) return false;
  const unwell = machines.filter(({ nodes }) =>
    nodes.some((node) => node.group === group && !['ready', 'disk full'].includes(node.state)),
  );
  return unwell.length > 0 && unwell.every(({ isDown }) => isDown);
}

/** `a1, b1, c1 and 7 more` */
export function listed(names: readonly string[]): string {
  const restCount = names.length - NAMES_LISTED_MAX;
  if (restCount <= 1) return names.join(', ');
  return `${names.slice(0, NAMES_LISTED_MAX).join(', ')} and ${restCount} more`;
}
