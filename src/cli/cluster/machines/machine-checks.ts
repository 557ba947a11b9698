/**
 * The checks of machines, which need all broker groups and so are made by the command line. A fault that many brokers
 * report becomes one finding.
 */
import { lossText, shortageText } from '../../../client/machine-risks.ts';
import { hasNode, lossesOf, type MachineStatus } from '../../../client/machines.ts';
import type { Check, CheckId } from '../../../protocol/admin/admin-plan.ts';
import type { Finding } from '../../change/plan-output.ts';
import { sizeText } from '../../output/log-words.ts';
import { plural } from '../../output/text.ts';

const NAMES_LISTED_MAX = 3;
/** What a broker group reports about a node that does not answer. */
const OF_SILENCE: readonly CheckId[] = ['quorumMargin', 'membersAnswer'];

export interface GroupCheck extends Check {
  readonly group: string;
}

/** @param checks those of the broker groups, which judge the free space too */
export function machineChecks(
  machines: readonly MachineStatus[],
  checks: readonly GroupCheck[] = [],
): readonly Finding[] {
  return [
    ...machines.filter(({ isDown }) => isDown).map(downCheck),
    ...machines.flatMap((machine) => diskChecks(machine, checks)),
    ...lossCheck(machines),
    ...sizeChecks(machines),
  ];
}

function downCheck({ machine, nodes }: MachineStatus): Finding {
  return {
    id: 'machineAnswers',
    verdict: 'failed',
    subject: machine,
    observed: `${machine} does not answer, with ${plural(nodes.length, 'broker')}`,
    limit: 'every machine answers',
    remedy: `bring it back, or \`mq-raft machine replace ${machine} NEW\`; stop no other machine`,
  };
}

function diskChecks({ disks, machine }: MachineStatus, checks: readonly GroupCheck[]): Finding[] {
  return disks.flatMap(({ nodes, room }): Finding | [] => {
    const short = checks.find(
      ({ id, verdict, group, subject }) =>
        id === 'diskRoom' && verdict !== 'ok' && hasNode(nodes, group, subject),
    );
    const isFull = room.level === 'full';
    if (!isFull && short === undefined) return [];
    const users = listed(nodes.map(({ nodeId }) => nodeId));
    const state = isFull ? 'is full, so its leaders refuse sends' : 'is nearly full';
    return {
      id: 'diskRoom',
      verdict: 'failed',
      subject: machine,
      observed: `a disk of ${machine} ${state}: ${sizeText(room.freeBytes)} free for ${users}`,
      limit: isFull || !short ? `its reserve of ${sizeText(room.reserveBytes)}` : short.limit,
      remedy: 'give it a larger disk, or shorten the retention',
    };
  });
}

/** While a machine is down, the lost margin is part of that finding. */
function lossCheck(machines: readonly MachineStatus[]): Finding[] {
  const losses = lossesOf(machines);
  if (losses === null || machines.some(({ isDown }) => isDown)) return [];
  const isSurvived = [...losses.values()].every((groups) => groups.length === 0);
  return [
    {
      id: 'machineLoss',
      verdict: isSurvived ? 'ok' : 'warning',
      subject: null,
      observed: lossText(losses),
      limit: 'every broker group survives the loss of any one machine',
      remedy: isSurvived ? '' : 'give each broker group three live voters on different machines',
    },
  ];
}

/** Machines of one size share a finding. */
function sizeChecks(machines: readonly MachineStatus[]): readonly Finding[] {
  const shortages = machines.map(({ nodes, size }) => size && shortageText(size, nodes.length));
  return [...new Set(shortages)].flatMap((observed): Finding | [] => {
    if (observed === null) return [];
    const names = machines.filter((_, at) => shortages[at] === observed);
    return {
      id: 'machineSize',
      verdict: 'warning',
      subject: listed(names.map(({ machine }) => machine)),
      observed,
      limit: 'a core and 2 GiB of memory for each broker',
      remedy: 'use larger machines, or fewer broker groups (docs/operations/sizing.md)',
    };
  });
}

/** The checks of all broker groups, without those that `machineChecks` explains, and with like findings merged. */
export function mergedChecks(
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
    const isOfMachine = all.length > 1 && machine !== undefined;
    if (isOfMachine) {
      const observed = `${first.subject}: ${first.observed}; ${all.length - 1} more there likewise`;
      return { ...first, subject: machine, observed };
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
