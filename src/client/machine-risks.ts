/** What the loss of a machine costs, and whether a machine is large enough. Plans, `check`, `status` and the page share both. */
import { machineOf } from '../base/machine.ts';
import { sizeText } from '../base/size-text.ts';
import { GIB } from '../base/sizes.ts';
import { failuresSurvived, type Quorums } from './failures-survived.ts';

/** docs/operations/sizing.md: half for the process, half for the page cache. */
const MEMORY_PER_BROKER_BYTES = 2 * GIB;
/** The kernel reports less memory than is installed. */
const MEMORY_REPORTED_SHARE = 0.9;

/** A running broker group, or a planned one whose members all count as live. */
export interface PlacedGroup extends Quorums {
  readonly groupId: string;
  readonly members: readonly (Quorums['members'][number] & { readonly raftAddress: string })[];
}

/**
 * @returns for each machine with a live member, the broker groups that would stop without it. A group that has stopped already, or whose
 * live members are unknown, is left out.
 */
export function stoppedByLoss(
  groups: readonly PlacedGroup[],
): ReadonlyMap<string, readonly string[]> {
  const stopped = new Map<string, string[]>();
  for (const group of groups) {
    const isWorking = (failuresSurvived(group) ?? -1) >= 0;
    const live = group.members.filter(({ isLive }) => isLive !== false);
    for (const machine of new Set(live.map(({ raftAddress }) => machineOf(raftAddress)))) {
      const members = group.members.map((member) =>
        machineOf(member.raftAddress) === machine ? { ...member, isLive: false } : member,
      );
      const stops = isWorking && (failuresSurvived({ ...group, members }) ?? -1) < 0;
      stopped.set(machine, [...(stopped.get(machine) ?? []), ...(stops ? [group.groupId] : [])]);
    }
  }
  return stopped;
}

const NAMES_LISTED_MAX = 3;

/** One sentence about the result of `stoppedByLoss`, without its full stop. */
export function lossText(stopped: ReadonlyMap<string, readonly string[]>): string {
  const fatal = [...stopped].filter(([, groups]) => groups.length > 0);
  if (fatal.length === 0) return 'survives the loss of any one machine';
  const machinesOf = new Map<string, string[]>();
  for (const [machine, groups] of fatal) {
    const what =
      groups.length > NAMES_LISTED_MAX ? `${groups.length} broker groups` : groups.join(', ');
    machinesOf.set(what, [...(machinesOf.get(what) ?? []), machine]);
  }
  const clauses = [...machinesOf].map(
    ([what, machines]) => `the loss of ${machines.sort().join(' or ')} stops ${what}`,
  );
  const rest = fatal.length < stopped.size ? ['that of any other machine is survived'] : [];
  return [...clauses, ...rest].join('; ');
}

export interface MachineSize {
  readonly coreCount: number;
  readonly memoryBytes: number;
}

/** A lone broker is never too much. @returns null if the machine has a core and enough memory for each broker */
export function shortageText(
  { coreCount, memoryBytes }: MachineSize,
  brokerCount: number,
): string | null {
  const neededBytes = brokerCount * MEMORY_PER_BROKER_BYTES;
  const lacks = [
    ...(coreCount < brokerCount ? [`${brokerCount} cores, and it has ${coreCount}`] : []),
    ...(memoryBytes < neededBytes * MEMORY_REPORTED_SHARE
      ? [`${sizeText(neededBytes)} of memory, and it has ${sizeText(memoryBytes)}`]
      : []),
  ];
  return brokerCount < 2 || lacks.length === 0
    ? null
    : `its ${brokerCount} brokers need ${lacks.join('; ')}`;
}
