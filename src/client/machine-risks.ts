/** What the loss of a machine costs, and whether a machine is large enough. Plans, `check`, `status` and the page share both. */
import { machineOf } from '../base/machine.ts';
import { sizeText } from '../base/size-text.ts';
import { GIB } from '../base/sizes.ts';
import { joined, verbatim, type Worded, worded } from '../protocol/failures/reasons.ts';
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
export function lossPhrase(stopped: ReadonlyMap<string, readonly string[]>): Worded {
  const fatal = [...stopped].filter(([, groups]) => groups.length > 0);
  if (fatal.length === 0) return worded('anyMachineSurvived');
  const costs = fatal.map(([, groups]) =>
    groups.length > NAMES_LISTED_MAX
      ? worded('brokerGroupCount', { count: groups.length })
      : verbatim(groups.join(', ')),
  );
  const clauses = [...new Map(costs.map((cost) => [cost.message, cost])).values()].map((groups) => {
    const alike = fatal.filter((_, at) => costs[at]?.message === groups.message);
    const names = alike.map(([machine]) => machine).sort();
    return worded('machineLossStops', {
      machines: joined('alternatives', names.map(verbatim)),
      groups,
    });
  });
  const rest = fatal.length < stopped.size ? [worded('otherMachinesSurvived')] : [];
  return joined('clauses', [...clauses, ...rest]);
}

export interface MachineSize {
  readonly coreCount: number;
  readonly memoryBytes: number;
}

/** A lone broker is never too much. @returns null if the machine has a core and enough memory for each broker */
export function shortagePhrase(
  { coreCount, memoryBytes }: MachineSize,
  brokerCount: number,
): Worded | null {
  const neededBytes = brokerCount * MEMORY_PER_BROKER_BYTES;
  const lacks = [
    ...(coreCount < brokerCount
      ? [worded('coresLacking', { needed: brokerCount, present: coreCount })]
      : []),
    ...(memoryBytes < neededBytes * MEMORY_REPORTED_SHARE
      ? [worded('memoryLacking', { needed: sizeText(neededBytes), present: sizeText(memoryBytes) })]
      : []),
  ];
  return brokerCount < 2 || lacks.length === 0
    ? null
    : worded('brokersNeed', { count: brokerCount, lacks: joined('clauses', lacks) });
}
