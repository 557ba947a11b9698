/**
 * Which leader should move next, so that the machines lead equally many broker groups. Every leader evaluates this for
 * itself; from the same standings all name the same group, and only that one acts.
 *
 * A move goes only to a machine with at least two leaders fewer. That lowers the sum of the squares of all counts, so
 * the moves end, and no arrangement returns.
 */
import type { NodeId } from '../../../../base/units.ts';
import type { LeaderStanding } from '../../../../protocol/requests/machines.ts';

export interface HandOver {
  readonly brokerGroup: string;
  readonly to: NodeId;
}

/** @param standings those of all broker groups, by name @returns null if nothing should move now */
export function nextHandOver(standings: ReadonlyMap<string, LeaderStanding>): HandOver | null {
  const all = [...standings.values()];
  if (all.some(({ isMoving }) => isMoving)) return null;
  const leaderCounts = new Map<string, number>();
  for (const { machine } of all) leaderCounts.set(machine, (leaderCounts.get(machine) ?? 0) + 1);
  const countAt = (machine: string): number => leaderCounts.get(machine) ?? 0;
  const drained = new Set(all.flatMap(({ drainedMachines }) => drainedMachines));
  const moves = [...standings].flatMap(([brokerGroup, { machine, successors }]) =>
    successors
      .filter((successor) => !drained.has(successor.machine))
      .map(({ nodeId, machine: at }) => ({
        brokerGroup,
        to: nodeId,
        gain: countAt(machine) - countAt(at),
        order: `${brokerGroup} ${nodeId}`,
      })),
  );
  const [best] = moves.toSorted((a, b) => b.gain - a.gain || (a.order < b.order ? -1 : 1));
  if (best === undefined || best.gain < 2) return null;
  return { brokerGroup: best.brokerGroup, to: best.to };
}
