/** Finds the highest rate at which sends hold a p99 and the consumers keep up. It doubles, then halves the difference. */
import type { Fleet } from './fleet.ts';

const FIRST_PER_SECOND = 400;
/** Client and servers are several times slower until their code has been compiled, which takes calls rather than time. */
const WARM_UP = { perSecond: 1_000, ms: 5_000 };
const PER_SECOND_MIN = 50;
const STEP_MS = 1_500;
const STEP_COUNT_MAX = 30;
/** The search ends when the rates that held and failed are this close. */
const PRECISION = 1.25;
const ANSWERED_SHARE_MIN = 0.9;
const BACKLOG_SECONDS_MAX = 0.75;
const SETTLE_MS_MAX = 5_000;

export interface RateFound {
  /** null: not even the lowest rate held. */
  readonly highest: { readonly perSecond: number; readonly p99Ms: number } | null;
  /** A load process had no time left at the lowest rate that failed. */
  readonly isClientLimit: boolean;
}

/** @param addProcess resolves to false if there may be no more */
export async function searchRate(
  fleet: Fleet,
  p99MsMax: number,
  addProcess: () => Promise<boolean>,
): Promise<RateFound> {
  let highest: RateFound['highest'] = null;
  let failed = { perSecond: Infinity, isClientLimit: false };
  let perSecond = FIRST_PER_SECOND;
  let isSecondTry = false;
  fleet.perSecond = WARM_UP.perSecond;
  await fleet.measure(WARM_UP.ms);
  await settle(fleet, FIRST_PER_SECOND);
  for (let step = 0; step < STEP_COUNT_MAX; step++) {
    const { isBusy, p99Ms } = await tryRate(fleet, perSecond, p99MsMax);
    if (p99Ms === null) {
      await settle(fleet, highest?.perSecond ?? PER_SECOND_MIN);
      if (isBusy && (await addProcess())) continue;
      // One hiccup must not cap the whole search.
      isSecondTry = !isSecondTry && failed.perSecond === Infinity;
      if (isSecondTry) continue;
      failed = { perSecond, isClientLimit: isBusy };
    } else {
      highest = { perSecond, p99Ms };
      isSecondTry = false;
    }
    const low: number = highest?.perSecond ?? 0;
    if (failed.perSecond <= Math.max(low * PRECISION, PER_SECOND_MIN)) break;
    perSecond = Math.round(Math.min(2 * perSecond, (low + failed.perSecond) / 2));
  }
  return { highest, isClientLimit: failed.isClientLimit };
}

export function halfOf({ highest }: RateFound): number {
  return Math.max(PER_SECOND_MIN, Math.round((highest?.perSecond ?? 0) / 2));
}

/** `p99Ms` is null if the rate does not hold. */
async function tryRate(fleet: Fleet, perSecond: number, p99MsMax: number) {
  fleet.perSecond = perSecond;
  await fleet.measure(1);
  const window = await fleet.measure(STEP_MS);
  const p99Ms = window.latencyMs(0.99) ?? Infinity;
  const holds =
    p99Ms <= p99MsMax &&
    window.perSecond('acknowledgedCount') >= ANSWERED_SHARE_MIN * perSecond &&
    !isBehind(fleet, perSecond);
  return { p99Ms: holds ? p99Ms : null, isBusy: window.isBusy };
}

function isBehind(fleet: Fleet, perSecond: number): boolean {
  const counted = fleet.topics.filter(({ type }) => type !== 'delayed');
  const owedCount = counted.reduce((sum, { owed }) => sum + owed, 0);
  return owedCount + fleet.inFlightCount > BACKLOG_SECONDS_MAX * perSecond;
}

/** Lets the queues of an overload empty. */
export async function settle(
  fleet: Fleet,
  perSecond: number,
  msMax = SETTLE_MS_MAX,
): Promise<void> {
  fleet.perSecond = perSecond / 2;
  const endMs = fleet.nowMs + msMax;
  do await fleet.measure(1);
  while (isBehind(fleet, perSecond / 2) && fleet.nowMs < endMs);
}
