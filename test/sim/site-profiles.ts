/** Groups in several sites (ADR-26). */
import type { Profile } from './profile.ts';
import type { SiteProfile } from './site-layout.ts';

const RULES = { siteCut: 5, setRule: 14, lift: 10 } as const;

/** @param weather of a group without sites */
export function siteProfilesOf(weather: Profile): readonly Profile[] {
  const sited = (name: string, nodeCount: number, sites: SiteProfile): Profile => ({
    ...weather,
    name: `${name}-${nodeCount}`,
    nodeCount,
    spareCount: sites.locations.length - nodeCount,
    chaosMs: 45_000,
    sites,
  });
  return [
    sited('two-sites', 3, {
      locations: ['a/a1', 'a/a2', 'b/b1'],
      standbyCount: 0,
      rule: 'region',
      rates: RULES,
    }),
    sited('two-sites', 5, {
      locations: ['a/a1', 'a/a1', 'a/a2', 'a/a2', 'b/b1', 'b/b2'],
      standbyCount: 1,
      rule: 'zone',
      rates: { ...RULES, demote: 8, promote: 10, relocate: 3 },
    }),
    sited('switch-over', 3, {
      locations: ['a/a1', 'a/a1', 'a/a2', 'b/b1', 'b/b1', 'b/b2'],
      standbyCount: 3,
      rates: { siteCut: 2, switchOver: 20, setRule: 6, lift: 6 },
    }),
    sited('fail-over', 3, {
      locations: ['a/a1', 'a/a2', 'a/a3', 'b/b1', 'b/b2', 'b/b3', 'c/c1', 'c/c2', 'b/b1'],
      standbyCount: 5,
      rates: { siteCut: 8, failOver: 5, switchOver: 2, addStandby: 3, promote: 2 },
    }),
    sited('fail-over', 4, {
      locations: ['a/a1', 'a/a2', 'b/b1', 'b/b2'],
      standbyCount: 0,
      rule: 'region',
      rates: { siteCut: 4, failOver: 3 },
    }),
  ];
}
