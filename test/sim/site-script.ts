/** The cuts between sites and the commands about sites of a run, drawn from the seed before it starts. */
import { Prng } from '../prng.ts';
import type { ClientOp } from './client-script.ts';
import { allEdges, type Fault } from './fault-script.ts';
import type { Profile } from './profile.ts';
import { locationAt, type SiteProfile } from './site-layout.ts';

const MINUTE_MS = 60_000;

export function siteFaultsOf(seed: number, profile: Profile): readonly Fault[] {
  const { sites } = profile;
  if (sites === undefined) return [];
  const placeCount = sites.locations.length;
  return drawn(seed, profile, 'siteCut', (atMs, random) => {
    const kind = random.pick(['region', 'region', 'zone'] as const);
    const site = locationAt(sites, random.below(placeCount))[kind];
    const isIn = (place: number) => locationAt(sites, place)[kind] === site;
    const cut = allEdges(placeCount).filter(([from, to]) => isIn(from) !== isIn(to));
    const durationMs = 1 + random.below(2 * profile.partitionMsMax);
    return { kind: 'partition', atMs, durationMs, shape: site, cut };
  });
}

export function siteOpsOf(seed: number, profile: Profile): readonly ClientOp[] {
  const plans = Object.keys(profile.sites?.rates ?? {}) as (keyof SiteProfile['rates'])[];
  return plans.flatMap((plan) => {
    if (plan === 'siteCut') return [];
    return drawn(seed, profile, plan, (atMs, random): ClientOp => {
      const asked = { atMs, choice: random.nextU32(), pick: random.nextU32() };
      return plan === 'failOver' ? { kind: plan, ...asked } : { kind: 'site', plan, ...asked };
    });
  });
}

function drawn<T>(
  seed: number,
  { sites, chaosMs }: Profile,
  kind: keyof SiteProfile['rates'],
  draw: (atMs: number, random: Prng) => T,
): readonly T[] {
  const random = new Prng(seed, `sites:${kind}`);
  const mean = ((sites?.rates[kind] ?? 0) * chaosMs) / MINUTE_MS;
  const length = 1 + random.below(Math.round(2 * mean) + 1);
  return Array.from({ length }, () => draw(1 + random.below(chaosMs - 1), random));
}
