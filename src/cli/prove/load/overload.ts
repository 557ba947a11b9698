/** Offers multiples of the highest rate, to show what the cluster still answers in time. */
import type { Fleet, Window } from './fleet.ts';
import { settle } from './rate-search.ts';

const MULTIPLES = [0.5, 1, 2, 5, 10];
/** A queue needs time to fill, so the beginning of a step is not measured. */
const STEP = { leadMs: 1_000, ms: 2_000 };
const SETTLE_MS_MAX = 30_000;

/** Rates are sends a second. */
export interface OverloadPoint {
  readonly offered: number;
  /** The rest was left out, because the load processes were busy or had too many sends open. */
  readonly begun: number;
  /** Acknowledged before an official client would have given up. */
  readonly goodput: number;
  readonly isClientLimit: boolean;
}

export async function offerOverload(fleet: Fleet, highest: number): Promise<OverloadPoint[]> {
  const points: OverloadPoint[] = [];
  fleet.isOverloading = true;
  try {
    for (const multiple of MULTIPLES) {
      fleet.perSecond = multiple * highest;
      await fleet.measure(STEP.leadMs);
      points.push(pointOf(fleet.perSecond, await fleet.measure(STEP.ms)));
    }
  } finally {
    fleet.isOverloading = false;
  }
  await settle(fleet, highest / 2, SETTLE_MS_MAX);
  return points;
}

function pointOf(offered: number, window: Window): OverloadPoint {
  return {
    offered: Math.round(offered),
    begun: Math.round(window.perSecond('begunCount')),
    goodput: Math.round(window.perSecond('timelyCount')),
    isClientLimit: window.isBusy,
  };
}
