/**
 * Zones are failure domains, taken from the nodes' settings. If one zone holds a majority, the group stops without it.
 * That is a warning and never a refusal, since two zones cannot do better.
 */

import type { NodeId } from '../../../../base/units.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
import { joined, verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { majorityOf } from '../../../../raft/quorum.ts';
import { type GroupView, memberOf } from '../view/group-view.ts';
import { checkOf } from './check-builder.ts';

/**
 * @param now null if nothing changes, and `after` is the current set
 * @returns no checks if no zone is set
 */
export function zoneChecks(
  now: readonly NodeId[] | null,
  after: readonly NodeId[],
  view: GroupView,
): readonly Check[] {
  if (view.members.every(({ zone }) => zone === null || zone === '')) return [];
  const holder = zoneWithMajority(after, view);
  const spread = spreadPhrase(after, view);
  return [
    checkOf('zoneSpread', holder === null ? 'ok' : 'warning', {
      observed:
        now === null
          ? spread
          : worded('beforeAndAfter', { before: spreadPhrase(now, view), after: spread }),
      limit: worded('needsNoZoneMajority', {
        majority: majorityOf(after.length),
        count: after.length,
      }),
      remedy: holder === null ? null : worded('spreadVoters', { zone: holder }),
    }),
  ];
}

/** At most one zone can hold a majority. */
function zoneWithMajority(voters: readonly NodeId[], view: GroupView): string | null {
  const byZone = votersByZone(voters, view);
  const found = [...byZone].find(
    ([zone, ids]) => zone !== '' && ids.length >= majorityOf(voters.length),
  );
  return found?.[0] ?? null;
}

/** Voters with no zone, or an unknown one, are listed under the empty name. */
function votersByZone(
  voters: readonly NodeId[],
  view: GroupView,
): ReadonlyMap<string, readonly NodeId[]> {
  const byZone = new Map<string, NodeId[]>();
  for (const nodeId of voters) {
    const zone = memberOf(view, nodeId)?.zone ?? '';
    byZone.set(zone, [...(byZone.get(zone) ?? []), nodeId]);
  }
  return byZone;
}

/** `eu-1a n1,n2, eu-1b n3`. */
function spreadPhrase(voters: readonly NodeId[], view: GroupView): Worded {
  const zones = [...votersByZone(voters, view)].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return joined(
    'items',
    zones.map(([zone, ids]) =>
      zone === ''
        ? worded('withoutZone', { nodeIds: ids.join(',') })
        : verbatim(`${zone} ${ids.join(',')}`),
    ),
  );
}
