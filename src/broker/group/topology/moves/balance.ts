/** Chooses the queues whose moves even out the load of the broker groups. Pure. */
import { MOVES } from './limits.ts';

/** A queue that can move. */
export interface Unit {
  readonly topic: string;
  readonly queueId: number;
  readonly owner: string;
  /** Messages stored in the measured period. */
  readonly count: number;
}

/** Idle queues together weigh this share of the measured load, so that they are evened out by number. */
const IDLE_SHARE = 0.1;
/**
 * Moving a queue that is heavier than this share of the gap would mostly reverse the imbalance, and the next plan would
 * move it back.
 */
const GAP_SHARE_MAX = 0.75;

/**
 * Applying the result and asking again gives no move.
 *
 * @param fixedCounts by broker group: its load that cannot move. Only these groups take part
 * @returns the new owners
 */
export function balance(
  fixedCounts: ReadonlyMap<string, number>,
  units: readonly Unit[],
): ReadonlyMap<Unit, string> {
  const total = [...fixedCounts.values(), ...units.map(({ count }) => count)].reduce(
    (a, b) => a + b,
    0,
  );
  const idleWeight = total === 0 ? 1 : (total * IDLE_SHARE) / units.length;
  const weightOf = ({ count }: Unit): number => count + idleWeight;
  const groups = [...fixedCounts].map(([name, load]) => ({ name, load, units: new Set<Unit>() }));
  const byName = new Map(groups.map((group) => [group.name, group]));
  for (const unit of units) {
    const group = byName.get(unit.owner);
    if (group === undefined) continue;
    group.units.add(unit);
    group.load += weightOf(unit);
  }
  const toleratedGap =
    (groups.reduce((all, { load }) => all + load, 0) / groups.length) * MOVES.toleratedShare;
  const owners = new Map<Unit, string>();
  /** Moves one queue to the lightest group, from the heaviest group that has a suitable queue. */
  const step = (gapMin: number): boolean => {
    const [lightest, ...others] = groups.sort((a, b) => a.load - b.load);
    for (const from of others.reverse()) {
      const gap = from.load - (lightest?.load ?? 0);
      if (lightest === undefined || gap <= gapMin) return false;
      const unit = nearestHalf(from.units, gap, weightOf);
      if (unit === null) continue;
      from.units.delete(unit);
      from.load -= weightOf(unit);
      lightest.units.add(unit);
      lightest.load += weightOf(unit);
      if (unit.owner === lightest.name) owners.delete(unit);
      else owners.set(unit, lightest.name);
      return true;
    }
    return false;
  };
  // Once balancing begins, it goes well below the tolerance, so that noise does not trigger the next plan.
  let gapMin = toleratedGap;
  for (let count = 0; count < MOVES.movesMax && step(gapMin); count++) gapMin = toleratedGap / 4;
  return owners;
}

/** A queue that closes less than this share of a gap is not worth a move, unless many such queues make up the load. */
const GAP_SHARE_MIN = 0.1;

function nearestHalf(
  units: ReadonlySet<Unit>,
  gap: number,
  weightOf: (unit: Unit) => number,
): Unit | null {
  let [best, bestMiss, fittingWeight]: [Unit | null, number, number] = [null, Infinity, 0];
  for (const unit of units) {
    const weight = weightOf(unit);
    if (weight > gap * GAP_SHARE_MAX) continue;
    fittingWeight += weight;
    if (Math.abs(weight - gap / 2) < bestMiss)
      [best, bestMiss] = [unit, Math.abs(weight - gap / 2)];
  }
  return fittingWeight >= gap * GAP_SHARE_MIN ? best : null;
}
