/** Where the nodes of a group are, and what befalls their sites. */
import type { SiteKind } from '../../src/raft/membership.ts';

export interface SiteProfile {
  /** `region/zone` by place: the founding voters, then the standbys, then the spares. */
  readonly locations: readonly string[];
  readonly standbyCount: number;
  /** The two-site rule that the group begins with. */
  readonly rule?: SiteKind;
  /** Mean number per simulated minute. */
  readonly rates: Readonly<Partial<Record<SitePlan | 'siteCut' | 'failOver', number>>>;
}

export type SitePlan =
  'switchOver' | 'demote' | 'promote' | 'addStandby' | 'relocate' | 'setRule' | 'lift';

export function locationAt(sites: SiteProfile, place: number): Record<SiteKind, string> {
  const [region = '', zone = ''] = (sites.locations[place] ?? '').split('/');
  return { region, zone };
}
