/**
 * Zones are failure domains, taken from the nodes' settings. If one zone holds a majority, the group stops without it.
 * That is a warning and never a refusal, since two zones cannot do better.
 */
import type { NodeId } from '../../../../base/units.ts';
import type { Check } from '../../../../protocol/admin/admin-plan.ts';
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
  const before = now === null ? [] : [`before: ${spreadText(now, view)}`];
  const label = now === null ? '' : 'after: ';
  return [
    checkOf('zoneSpread', holder === null ? 'ok' : 'warning', {
      observed: [...before, `${label}${spreadText(after, view)}`].join('; '),
      limit: `no zone with ${majorityOf(after.length)} of ${after.length} voters, a majority`,
      remedy: `without zone ${holder} nothing is committed: spread the voters over three zones or more`,
    }),
  ];
}

/** At most one zone can hold a majority. */
export function zoneWithMajority(voters: readonly NodeId[], view: GroupView): string | null {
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
function spreadText(voters: readonly NodeId[], view: GroupView): string {
  const zones = [...votersByZone(voters, view)].toSorted(([a], [b]) => (a < b ? -1 : 1));
  return zones
    .map(([zone, ids]) => `${zone === '' ? 'no zone' : zone} ${ids.join(',')}`)
    .join(', ');
}
